// Drives the benchmark of large databases (bench/large) through etcd's own client, and prints a result as JSON.
//
//	largeload ENDPOINT fill PUTS         writes the records in transactions of up to PUTS puts
//	largeload ENDPOINT load PREFIX RATE  RATE records a second as updates or gets, paged lists and a watch of PREFIX
//	largeload ENDPOINT compact           compacts physically at the current revision
//
// Records come from standard input until it ends: two big-endian uint32 sizes, the key, the value. No value means a get.
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	recordsPerPage = 1000
	pageKeys       = 500
	callTimeout    = 10 * time.Second
	txnBytesMax    = 1 << 20
	fillers        = 4
)

type result struct {
	mutex      sync.Mutex
	latencies  []time.Duration
	Failed     int     `json:"failed"`
	FirstError string  `json:"firstError"`
	P99Ms      float64 `json:"p99Ms"`
	Ms         float64 `json:"ms"`
}

// A failed call counts in the percentile too, with the time that it took.
func (r *result) record(err error, since time.Time, timed bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if timed {
		r.latencies = append(r.latencies, time.Since(since))
	}
	if err != nil {
		if r.Failed++; r.Failed == 1 {
			r.FirstError = err.Error()
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func records(yield func(key, value string) bool) {
	input := bufio.NewReaderSize(os.Stdin, 64<<10)
	for {
		var sizes [8]byte
		_, err := io.ReadFull(input, sizes[:])
		if err == io.EOF {
			return
		}
		must(err)
		keySize := binary.BigEndian.Uint32(sizes[:])
		bytes := make([]byte, keySize+binary.BigEndian.Uint32(sizes[4:]))
		_, err = io.ReadFull(input, bytes)
		must(err)
		if !yield(string(bytes[:keySize]), string(bytes[keySize:])) {
			return
		}
	}
}

func do(client *clientv3.Client, op clientv3.Op) (clientv3.OpResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	return client.Do(ctx, op)
}

// A transaction that fails is sent again, so that both servers end up with all keys.
func fill(client *clientv3.Client, puts int, r *result) {
	txns := make(chan []clientv3.Op)
	var workers sync.WaitGroup
	// Single puts need more callers to share their syncs.
	for range max(fillers, 32/puts) {
		workers.Go(func() {
			for ops := range txns {
				for attempt := 1; ; attempt++ {
					began := time.Now()
					_, err := do(client, clientv3.OpTxn(nil, ops, nil))
					r.record(err, began, true)
					if err == nil {
						break
					}
					if attempt == 10 {
						log.Fatal(err)
					}
					time.Sleep(time.Second)
				}
			}
		})
	}
	var ops []clientv3.Op
	bytes := 0
	for key, value := range records {
		ops = append(ops, clientv3.OpPut(key, value))
		if bytes += len(key) + len(value); len(ops) == puts || bytes >= txnBytesMax {
			txns <- ops
			ops, bytes = nil, 0
		}
	}
	if len(ops) > 0 {
		txns <- ops
	}
	close(txns)
	workers.Wait()
}

// Calls are sent on schedule, however slow the server is, and an update's latency counts from when it was due.
func load(client *clientv3.Client, prefix string, rate int, r *result) {
	recordInterval := time.Second / time.Duration(rate)
	pageInterval := recordsPerPage * recordInterval
	ctx, stop := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	calls.Go(func() {
		for response := range client.Watch(ctx, prefix, clientv3.WithPrefix()) {
			if ctx.Err() == nil {
				r.record(response.Err(), time.Now(), false)
			}
		}
	})
	calls.Go(func() {
		for from := prefix; ctx.Err() == nil; time.Sleep(pageInterval) {
			end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
			response, err := do(client, clientv3.OpGet(from, end, clientv3.WithLimit(pageKeys)))
			r.record(err, time.Now(), false)
			if from = prefix; err == nil && response.Get().More {
				kvs := response.Get().Kvs
				from = string(kvs[len(kvs)-1].Key) + "\x00"
			}
		}
	})
	var next time.Time
	for key, value := range records {
		if next.IsZero() {
			next = time.Now()
		}
		next = next.Add(recordInterval)
		due := next
		time.Sleep(time.Until(due))
		calls.Go(func() {
			if value != "" {
				_, err := do(client, clientv3.OpPut(key, value))
				r.record(err, due, true)
				return
			}
			response, err := do(client, clientv3.OpGet(key))
			if err == nil && len(response.Get().Kvs) != 1 {
				err = errors.New("key not found: " + key)
			}
			r.record(err, due, false)
		})
	}
	stop()
	calls.Wait()
}

func main() {
	if len(os.Args) < 3 || len(os.Args) != map[string]int{"fill": 4, "load": 5, "compact": 3}[os.Args[2]] {
		log.Fatal("usage: largeload ENDPOINT fill PUTS | load PREFIX RATE | compact")
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2], Logger: zap.NewNop()})
	must(err)
	status, err := do(client, clientv3.OpGet("x"))
	must(err)
	r := &result{}
	began := time.Now()
	switch os.Args[2] {
	case "fill":
		puts, err := strconv.Atoi(os.Args[3])
		must(err)
		fill(client, puts, r)
	case "load":
		rate, err := strconv.Atoi(os.Args[4])
		must(err)
		load(client, os.Args[3], rate, r)
	case "compact":
		_, err := client.Compact(context.Background(), status.Get().Header.Revision, clientv3.WithCompactPhysical())
		r.record(err, began, true)
	}
	r.Ms = time.Since(began).Seconds() * 1000
	if slices.Sort(r.latencies); len(r.latencies) > 0 {
		r.P99Ms = r.latencies[len(r.latencies)*99/100].Seconds() * 1000
	}
	must(json.NewEncoder(os.Stdout).Encode(r))
}
