package main

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"etcd-ts.dev/interop/records"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const callers = 64

// Sends the records over and over. Each caller waits for a response before its next call.
func saturate(client *clientv3.Client, duration time.Duration, r *result) {
	all := records.All()
	var sent atomic.Int64
	var workers sync.WaitGroup
	began := time.Now()
	for range callers {
		workers.Go(func() {
			for time.Since(began) < duration {
				record, callBegan := all[int(sent.Add(1))%len(all)], time.Now()
				r.record(putOrGet(client, record.Key, record.Value), callBegan, true)
			}
		})
	}
	workers.Wait()
	r.CallsPerSecond = float64(sent.Load()) / time.Since(began).Seconds()
}

func putOrGet(client *clientv3.Client, key, value string) error {
	if value != "" {
		_, err := do(client, clientv3.OpPut(key, value))
		return err
	}
	response, err := do(client, clientv3.OpGet(key))
	if err == nil && len(response.Get().Kvs) != 1 {
		return errors.New("key not found: " + key)
	}
	return err
}
