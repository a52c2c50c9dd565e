package main

import (
	"context"
	"log"
	"strconv"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

// Reads an event for each record, in the order of their revisions.
func (r *request) receive(responses clientv3.WatchChan) {
	seen, revision := 0, int64(0)
	for response := range responses {
		must(0, response.Err())
		for _, event := range response.Events {
			r.checkRecord(event.Kv)
			expect("the order of events", event.Kv.ModRevision >= revision, true)
			revision = event.Kv.ModRevision
		}
		if seen += len(response.Events); seen >= r.Count {
			expect("the number of events", seen, r.Count)
			return
		}
	}
	log.Panicf("the watch ended after %d events", seen)
}

func catchUp(r *request) {
	for range r.Calls {
		ctx, cancel := context.WithCancel(r.ctx)
		r.receive(r.client.Watch(ctx, r.all(), clientv3.WithPrefix(), clientv3.WithRev(1)))
		cancel()
	}
}

func created(responses clientv3.WatchChan) clientv3.WatchChan {
	expect("a watch is created", (<-responses).Created, true)
	return responses
}

// Puts the records while watchers follow them. Its metadata gives each watcher a stream of its own.
func notify(r *request) {
	var watchers sync.WaitGroup
	for i := range r.Watchers {
		ctx := metadata.AppendToOutgoingContext(r.ctx, "watcher", strconv.Itoa(i))
		responses := created(r.client.Watch(ctx, r.all(), clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify()))
		watchers.Go(func() { r.receive(responses) })
	}
	put(r)
	watchers.Wait()
}

// The end of the request cancels them.
func createWatchers(r *request) {
	r.each(r.Count, func(i int) { created(r.client.Watch(r.ctx, r.key(i), clientv3.WithCreatedNotify())) })
}
