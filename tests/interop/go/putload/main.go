// Command putload puts random values with Go's client in its default configuration, for the benchmark
// (bench/cluster-writes.ts), and prints the result as JSON. It exits with 1 if the revision does not match the puts.
//
//	putload [-value-bytes 256] [-callers 100 | -rate N] [-seconds 10] [-count N] ENDPOINT...
package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const keys = 100_000
const timeout = 30 * time.Second

var valueBytes = flag.Int("value-bytes", 256, "size of each value")
var callers = flag.Int("callers", 100, "callers that each wait for a response before their next put")
var rate = flag.Int("rate", 0, "puts that begin each second, however many are unanswered; replaces -callers")
var seconds = flag.Int("seconds", 10, "no put begins after this time")
var count = flag.Int64("count", math.MaxInt64, "the callers stop after so many puts")

type result struct {
	// PutsBySecond counts the successful puts by the second in which they ended.
	PutsBySecond []int `json:"putsBySecond"`
	Failed       int   `json:"failed"`
	// The latencies include those of failed puts.
	MeanMs float64 `json:"meanMs"`
	P99Ms  float64 `json:"p99Ms"`
}

type load struct {
	client      *clientv3.Client
	began       time.Time
	mutex       sync.Mutex
	latenciesMs []float64
	result      result
}

func main() {
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{Endpoints: flag.Args(), Logger: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	before := revision(client)
	l := &load{client: client, began: time.Now(), result: result{PutsBySecond: make([]int, *seconds)}}
	if *rate > 0 {
		l.runAtRate()
	} else {
		l.runCallers()
	}
	puts := len(l.latenciesMs)
	if applied := int(revision(client) - before); puts == 0 || applied > puts || applied < puts-l.result.Failed {
		log.Fatalf("%d revisions after %d puts, of which %d failed", applied, puts, l.result.Failed)
	}
	slices.Sort(l.latenciesMs)
	l.result.P99Ms = l.latenciesMs[(puts*99+99)/100-1]
	for _, ms := range l.latenciesMs {
		l.result.MeanMs += ms / float64(puts)
	}
	if err := json.NewEncoder(os.Stdout).Encode(l.result); err != nil {
		log.Fatal(err)
	}
}

func (l *load) runCallers() {
	var group sync.WaitGroup
	var begun atomic.Int64
	for range *callers {
		group.Go(func() {
			nextValue := randomValues()
			for time.Since(l.began).Seconds() < float64(*seconds) && begun.Add(1) <= *count {
				value := nextValue()
				l.put(value, time.Now())
			}
		})
	}
	group.Wait()
}

// A latency counts from when the put was due, so a server gains nothing by holding up this program.
func (l *load) runAtRate() {
	var group sync.WaitGroup
	nextValue := randomValues()
	for i := range *rate * *seconds {
		value := nextValue()
		due := l.began.Add(time.Duration(i) * time.Second / time.Duration(*rate))
		time.Sleep(time.Until(due))
		group.Go(func() { l.put(value, due) })
	}
	group.Wait()
}

func (l *load) put(value string, due time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := l.client.Put(ctx, fmt.Sprintf("/putload/%06d", rand.IntN(keys)), value)
	ended := time.Now()
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.latenciesMs = append(l.latenciesMs, ended.Sub(due).Seconds()*1000)
	if err != nil {
		l.result.Failed++
	} else if second := int(ended.Sub(l.began).Seconds()); second < *seconds {
		l.result.PutsBySecond[second]++
	}
}

// No two values have anything in common, so a server gains nothing by compressing them.
func randomValues() func() string {
	var seed [32]byte
	_, _ = cryptorand.Read(seed[:])
	source := rand.NewChaCha8(seed)
	value := make([]byte, *valueBytes)
	return func() string {
		_, _ = source.Read(value)
		return string(value)
	}
}

func revision(client *clientv3.Client) int64 {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	response, err := client.Get(ctx, "/putload")
	if err != nil {
		log.Fatal(err)
	}
	return response.Header.Revision
}
