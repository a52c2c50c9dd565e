// Command steadyload writes, reads, renews a lease and watches with Go's client in its default configuration until its
// standard input ends. It prints a line for each failed call, then the number of calls, and exits with 1 if one failed.
//
//	steadyload [-timeout 20s] [-require-leader=false] [-renew=false] ENDPOINT...
//
// It prints "ready" when every worker has written once.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const workers = 8

var calls, failures, started atomic.Int64

var timeout = flag.Duration("timeout", 20*time.Second, "deadline for a put, a read and a renewal together")
var requireLeader = flag.Bool("require-leader", true, "half of the workers want an error while there is no leader")
var renew = flag.Bool("renew", true, "renew the lease, which takes a stream")

func count(what string, err error) {
	calls.Add(1)
	if err != nil {
		failures.Add(1)
		fmt.Printf("%s %s failed: %v\n", time.Now().Format(time.TimeOnly), what, err)
	}
}

func main() {
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{Endpoints: flag.Args(), Logger: zap.NewNop()})
	if err != nil {
		fmt.Println(err)
		os.Exit(2)
	}
	running, stop := context.WithCancel(context.Background())
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() { work(running, client, worker) })
	}
	group.Go(func() { watch(running, client) })
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	group.Wait()
	fmt.Printf("%d calls, %d failed\n", calls.Load(), failures.Load())
	if failures.Load() > 0 {
		os.Exit(1)
	}
}

// The key's version shows whether a put was applied twice or not at all.
func work(running context.Context, client *clientv3.Client, worker int) {
	key := fmt.Sprintf("steady/%d/%d", os.Getpid(), worker)
	base := context.Background()
	if *requireLeader && worker%2 == 1 {
		base = clientv3.WithRequireLeader(base)
	}
	lease, err := client.Grant(context.Background(), 60)
	if count("grant", err); err != nil {
		return
	}
	for version := int64(0); running.Err() == nil; time.Sleep(10 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(base, *timeout)
		_, putErr := client.Put(ctx, key, "value", clientv3.WithLease(lease.ID))
		count("put", putErr)
		read, err := client.Txn(ctx).Then(clientv3.OpGet(key)).Commit()
		version++
		if err == nil {
			stored := int64(0)
			if kvs := read.Responses[0].GetResponseRange().Kvs; len(kvs) > 0 {
				stored = kvs[0].Version
			}
			if putErr == nil && stored != version {
				err = fmt.Errorf("version %d after %d puts", stored, version)
			}
			version = stored
		}
		count("read", err)
		if *renew {
			_, err = client.KeepAliveOnce(ctx, lease.ID)
			count("renewal", err)
		}
		cancel()
		if version == 1 && started.Add(1) == workers {
			fmt.Println("ready")
		}
	}
}

func watch(running context.Context, client *clientv3.Client) {
	last := int64(0)
	for response := range client.Watch(running, "steady/", clientv3.WithPrefix()) {
		for _, event := range response.Events {
			if last != 0 && event.Kv.ModRevision != last+1 {
				count("watch", fmt.Errorf("revision %d follows %d", event.Kv.ModRevision, last))
			}
			last = event.Kv.ModRevision
		}
	}
	if running.Err() == nil {
		count("watch", io.ErrUnexpectedEOF)
	}
}
