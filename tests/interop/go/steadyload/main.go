// Command steadyload writes, reads, renews a lease and watches with Go's client in its default configuration until its
// standard input ends. It prints a line for each failed call, then the number of calls, and exits with 1 if one failed.
//
//	steadyload [-timeout 20s] [-pause 10ms] [-require-leader=false] [-renew=false] [-lock] [-cacert FILE -user NAME:PASSWORD] ENDPOINT...
//
// It prints "ready" when every worker has written once.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const workers = 8

var calls, failures, started atomic.Int64

var timeout = flag.Duration("timeout", 20*time.Second, "deadline for a put, a read and a renewal together")
var pause = flag.Duration("pause", 10*time.Millisecond, "between two rounds of a worker")
var requireLeader = flag.Bool("require-leader", true, "half of the workers want an error while there is no leader")
var renew = flag.Bool("renew", true, "renew the lease, which takes a stream")
var lock = flag.Bool("lock", false, "two sessions take turns with a mutex")
var caFile = flag.String("cacert", "", "the CA of the members; without it, the client does not use TLS")
var user = flag.String("user", "", "NAME:PASSWORD")

func count(what string, err error) {
	calls.Add(1)
	if err != nil {
		failures.Add(1)
		fmt.Printf("%s %s failed: %v\n", time.Now().Format(time.TimeOnly), what, err)
	}
}

func main() {
	flag.Parse()
	client, err := connect()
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
	if *lock {
		var holders atomic.Int64
		for range 2 {
			group.Go(func() { contend(running, client, &holders) })
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	group.Wait()
	fmt.Printf("%d calls, %d failed\n", calls.Load(), failures.Load())
	if failures.Load() > 0 {
		os.Exit(1)
	}
}

func connect() (client *clientv3.Client, err error) {
	config := clientv3.Config{Endpoints: flag.Args(), Logger: zap.NewNop()}
	config.Username, config.Password, _ = strings.Cut(*user, ":")
	if *lock {
		// Without it, the client gives a session up if its first renewal takes five seconds, as it can on a busy machine.
		config.DialTimeout = *timeout
	}
	if *caFile != "" {
		if config.TLS, err = (transport.TLSInfo{TrustedCAFile: *caFile}).ClientConfig(); err != nil {
			return nil, err
		}
	}
	return clientv3.New(config)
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
	for version := int64(0); running.Err() == nil; time.Sleep(*pause) {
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

func contend(running context.Context, client *clientv3.Client, holders *atomic.Int64) {
	session, err := concurrency.NewSession(client)
	if count("session", err); err != nil {
		return
	}
	mutex := concurrency.NewMutex(session, "steady-lock")
	for running.Err() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		err := mutex.Lock(ctx)
		if count("lock", err); err == nil {
			if holders.Add(1) > 1 {
				count("lock", fmt.Errorf("it has two holders"))
			}
			time.Sleep(20 * time.Millisecond)
			holders.Add(-1)
			count("unlock", mutex.Unlock(ctx))
		}
		cancel()
		select {
		case <-session.Done():
			count("session", fmt.Errorf("the client no longer renews lease %x", session.Lease()))
			return
		default:
		}
	}
}

// The versions of each key show whether an event is missing or repeated.
func watch(running context.Context, client *clientv3.Client) {
	versions := map[string]int64{}
	ended := io.ErrUnexpectedEOF
	for response := range client.Watch(running, fmt.Sprintf("steady/%d/", os.Getpid()), clientv3.WithPrefix()) {
		if err := response.Err(); err != nil {
			ended = err
		}
		for _, event := range response.Events {
			key := string(event.Kv.Key)
			if last := versions[key]; last != 0 && event.Kv.Version != last+1 && event.Type == clientv3.EventTypePut {
				count("watch", fmt.Errorf("version %d of %s follows %d", event.Kv.Version, key, last))
			}
			versions[key] = event.Kv.Version
		}
	}
	if running.Err() == nil {
		count("watch", ended)
	}
}
