// Command failoverload measures for how long no put succeeds, for the benchmark (bench/failover.ts).
//
//	failoverload [-cacert FILE -cert FILE -key FILE] ENDPOINT...
//
// It prints a line when it has written for a while. A line on standard input says that the leader is dead. It then goes
// on until puts succeed again, checks that every acknowledged put is stored, and prints the longest gap.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"etcd-ts.dev/interop/loads"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	prefix  = "gap/"
	writers = 40
	pause   = 20 * time.Millisecond
	// Time for the streams between the members to open.
	settle   = 500 * time.Millisecond
	patience = 30 * time.Second
)

type put struct {
	key      string
	revision int64
	at       time.Time
}

var (
	mutex        sync.Mutex
	acknowledged []put
	lastError    error
)

func main() {
	flag.Parse()
	var clients []*clientv3.Client
	for _, endpoint := range flag.Args() {
		clients = append(clients, loads.Connect([]string{endpoint}))
	}
	for writer := range writers {
		go write(clients, writer)
	}
	time.Sleep(settle)
	before := len(more(200))
	loads.Print(struct{}{})
	bufio.NewScanner(os.Stdin).Scan()
	// These are more than the puts that were already committed.
	puts := more(3 * writers)
	check(clients[0], puts)
	var gap time.Duration
	for i := before; i < len(puts); i++ {
		gap = max(gap, puts[i].at.Sub(puts[i-1].at))
	}
	loads.Print(map[string]float64{"gapMs": gap.Seconds() * 1000})
}

// Short and different timeouts let some writer try at any time, so that the gap ends as soon as writes are possible.
func write(clients []*clientv3.Client, writer int) {
	for count := 0; ; count++ {
		key := fmt.Sprintf("%s%d-%d", prefix, writer, count)
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(100+10*writer)*time.Millisecond)
		response, err := clients[(writer+count)%len(clients)].Put(ctx, key, key)
		cancel()
		mutex.Lock()
		if err == nil {
			acknowledged = append(acknowledged, put{key, response.Header.Revision, time.Now()})
		} else {
			lastError = err
		}
		mutex.Unlock()
		time.Sleep(pause)
	}
}

// Waits until so many more puts are acknowledged, and returns all so far.
func more(count int) []put {
	all := func() []put {
		mutex.Lock()
		defer mutex.Unlock()
		return acknowledged
	}
	for goal, began := len(all())+count, time.Now(); len(all()) < goal; time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > patience {
			mutex.Lock()
			log.Fatalf("fewer than %d puts succeeded in %v; the last error was: %v", count, patience, lastError)
		}
	}
	return all()
}

func check(client *clientv3.Client, puts []put) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	response, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	loads.Must(err)
	revisions := map[string]int64{}
	for _, kv := range response.Kvs {
		revisions[string(kv.Value)] = kv.ModRevision
	}
	for _, put := range puts {
		if revisions[put.key] != put.revision {
			log.Fatalf("%s was acknowledged at revision %d, and is stored at %d", put.key, put.revision, revisions[put.key])
		}
	}
}
