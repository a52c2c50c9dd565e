// Drives the benchmark of large databases (bench/large) through etcd's own client, and prints a result as JSON.
//
//	largeload ENDPOINT fill PUTS         writes the records in transactions of up to PUTS puts
//	largeload ENDPOINT load PREFIX RATE  RATE records a second as updates or gets, paged lists and a watch of PREFIX
//	largeload ENDPOINT send RATE         the same without the lists and the watch
//	largeload ENDPOINT compact           compacts physically at the current revision
//	largeload ENDPOINT list PREFIX KEYS  reads the first KEYS keys of PREFIX in pages
//	largeload ENDPOINT long-list PREFIX KEYS  the same, and goes on at the current revision after a compaction
//	largeload ENDPOINT saturate SECONDS  repeats the records as fast as the server responds
//	largeload ENDPOINT mixed PREFIX RATE KEYS  as load, with whole lists of KEYS keys and with compactions
//
// ENDPOINT may be several, with commas between them.
// Records come from standard input. No value means a get.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"etcd-ts.dev/interop/records"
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
	// Of the calls that count in the percentile.
	FailedUpdates int `json:"failedUpdates"`
	// When each failed call began, in milliseconds since the Unix epoch.
	FailedBeganMs  []int64   `json:"failedBeganMs"`
	ListsMs        []float64 `json:"listsMs"`
	GetP99Ms       float64   `json:"getP99Ms"`
	getLatencies   []time.Duration
	CallsPerSecond float64 `json:"callsPerSecond"`
	// How often a list went on at a newer revision, because its own was compacted.
	Continued int `json:"continued"`
}

// A failed call counts in the percentile too, with the time that it took.
func (r *result) record(err error, since time.Time, timed bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if timed {
		r.latencies = append(r.latencies, time.Since(since))
	}
	if err != nil {
		if timed {
			r.FailedUpdates++
		}
		r.FailedBeganMs = append(r.FailedBeganMs, since.UnixMilli())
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

func do(client *clientv3.Client, op clientv3.Op) (clientv3.OpResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	return client.Do(ctx, op)
}

// A transaction that fails is sent again, so that both servers end up with all keys.
func fill(client *clientv3.Client, puts int, r *result) {
	txns := make(chan []clientv3.Op)
	var workers sync.WaitGroup
	// Small transactions need more callers to share their syncs.
	for range max(fillers, min(32, 128/puts)) {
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
	for key, value := range records.Input {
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

func watch(ctx context.Context, client *clientv3.Client, prefix string, r *result, options ...clientv3.OpOption) {
	for response := range client.Watch(ctx, prefix, append(options, clientv3.WithPrefix())...) {
		if ctx.Err() == nil {
			r.record(response.Err(), time.Now(), false)
		}
	}
}

func load(client *clientv3.Client, prefix string, rate int, r *result) {
	pageInterval := recordsPerPage * time.Second / time.Duration(rate)
	ctx, stop := context.WithCancel(context.Background())
	var calls sync.WaitGroup
	calls.Go(func() { watch(ctx, client, prefix, r) })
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
	send(client, rate, &calls, r)
	stop()
	calls.Wait()
}

// Calls are sent on schedule, however slow the server is, and a call's latency counts from when it was due.
func send(client *clientv3.Client, rate int, calls *sync.WaitGroup, r *result) {
	recordInterval := time.Second / time.Duration(rate)
	var next time.Time
	for key, value := range records.Input {
		if next.IsZero() {
			next = time.Now()
		}
		next = next.Add(recordInterval)
		due := next
		time.Sleep(time.Until(due))
		calls.Go(func() {
			r.record(putOrGet(client, key, value), due, value != "")
			if value != "" {
				return
			}
			r.mutex.Lock()
			defer r.mutex.Unlock()
			r.getLatencies = append(r.getLatencies, time.Since(due))
		})
	}
}

func p99Ms(latencies []time.Duration) float64 {
	if len(latencies) == 0 {
		return 0
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100].Seconds() * 1000
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	must(err)
	return value
}

func main() {
	if len(os.Args) < 3 || len(os.Args) != map[string]int{"fill": 4, "load": 5, "send": 4, "compact": 3, "list": 5, "long-list": 5, "saturate": 4, "mixed": 6}[os.Args[2]] {
		log.Fatal("usage: largeload ENDPOINT fill PUTS | load PREFIX RATE | send RATE | compact | [long-]list PREFIX KEYS | saturate SECONDS | mixed PREFIX RATE KEYS")
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ","), Logger: zap.NewNop()})
	must(err)
	status, err := do(client, clientv3.OpGet("x"))
	must(err)
	r := &result{FailedBeganMs: []int64{}, ListsMs: []float64{}}
	began := time.Now()
	switch os.Args[2] {
	case "fill":
		fill(client, number(os.Args[3]), r)
	case "load":
		load(client, os.Args[3], number(os.Args[4]), r)
	case "send":
		var calls sync.WaitGroup
		send(client, number(os.Args[3]), &calls, r)
		calls.Wait()
	case "saturate":
		saturate(client, time.Duration(number(os.Args[3]))*time.Second, r)
	case "list", "long-list":
		list(client, os.Args[3], number(os.Args[4]), os.Args[2] == "long-list", r)
	case "mixed":
		mixed(client, os.Args[3], number(os.Args[4]), number(os.Args[5]), r)
	case "compact":
		_, err := client.Compact(context.Background(), status.Get().Header.Revision, clientv3.WithCompactPhysical())
		r.record(err, began, true)
	}
	r.Ms = time.Since(began).Seconds() * 1000
	r.P99Ms, r.GetP99Ms = p99Ms(r.latencies), p99Ms(r.getLatencies)
	must(json.NewEncoder(os.Stdout).Encode(r))
}
