package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	listInterval       = 5 * time.Second
	compactionInterval = 14 * time.Second
)

// Reads the first keys of a prefix in pages, all at the revision of the first page, as Kubernetes does.
// With mayContinue it goes on at the current revision after a compaction, as the API server offers its clients.
func list(client *clientv3.Client, prefix string, keys int, mayContinue bool, r *result) {
	began := time.Now()
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	var revision int64
	for from, seen := prefix, 0; seen < keys; {
		pageBegan := time.Now()
		limit := clientv3.WithLimit(int64(min(pageKeys, keys-seen)))
		response, err := do(client, clientv3.OpGet(from, end, limit, clientv3.WithRev(revision)))
		if mayContinue && errors.Is(err, rpctypes.ErrCompacted) {
			revision = 0
			r.Continued++
			continue
		}
		if err == nil {
			if seen += len(response.Get().Kvs); seen < keys && !response.Get().More {
				err = fmt.Errorf("the list ended after %d of %d keys", seen, keys)
			}
		}
		if err != nil {
			r.record(err, pageBegan, false)
			break
		}
		page := response.Get()
		if revision == 0 {
			revision = page.Header.Revision
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.ListsMs = append(r.ListsMs, time.Since(began).Seconds()*1000)
}

// Updates and gets beside a watch with previous values, lists, and compactions that keep one interval of history.
// A list begins on schedule even if the one before it has not ended.
func mixed(client *clientv3.Client, prefix string, rate, listKeys int, r *result) {
	ctx, stop := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	calls.Go(func() { watch(ctx, client, prefix, r, clientv3.WithPrevKV()) })
	calls.Go(func() {
		every(ctx, listInterval, func() { calls.Go(func() { list(client, prefix, listKeys, false, r) }) })
	})
	calls.Go(func() {
		var revision int64
		every(ctx, compactionInterval, func() {
			if revision > 0 {
				began := time.Now()
				call, cancel := context.WithTimeout(context.Background(), callTimeout)
				_, err := client.Compact(call, revision)
				cancel()
				r.record(err, began, false)
			}
			began := time.Now()
			response, err := do(client, clientv3.OpGet("x"))
			r.record(err, began, false)
			if revision = 0; err == nil {
				revision = response.Get().Header.Revision
			}
		})
	})
	send(client, rate, &calls, r)
	stop()
	calls.Wait()
}

// Now, and then after each interval.
func every(ctx context.Context, interval time.Duration, work func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		work()
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}
