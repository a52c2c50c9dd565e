// Command capacityload puts at a fixed rate into many keys, of which some are watched, for the benchmark
// (bench/capacity.ts).
//
//	capacityload [-keys N] [-watches N] [-rate N] [-warm 2m] [-cacert FILE -cert FILE -key FILE] ENDPOINT
//
// It stores the keys with values of 256 B, opens the watches, and puts from 100 connections. Each watch has one key, and
// every tenth put goes to a watched key. It prints a line of JSON after the warm-up, another after 20 s more, and a last
// one with the failed calls and the missed events of the whole run. A wrong response ends the program with an error.
package main

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"etcd-ts.dev/interop/loads"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	prefix      = "/capacity/"
	valueBytes  = 256
	txnPuts     = 100
	connections = 100
	// The most puts in flight. Later ones wait, and the wait counts as latency.
	callers = 1000
	period  = 20 * time.Second
	timeout = 10 * time.Second
)

var (
	keys    = flag.Int("keys", 1_000_000, "keys in the store")
	watches = flag.Int("watches", 10_000, "watched keys")
	rate    = flag.Int("rate", 10_000, "puts a second")
	warm    = flag.Duration("warm", 2*time.Minute, "how long the load runs before the measured period")
)

// The newest revision of a watched key that a put has returned, and that its watch has delivered.
type watched struct{ written, seen atomic.Int64 }

type load struct {
	clients                []*clientv3.Client
	watched                []watched
	latencies              loads.Latencies
	next, done             atomic.Int64
	failures, missedEvents atomic.Int64
	isStopping             atomic.Bool
}

func main() {
	flag.Parse()
	if *watches < 1 || *watches > *keys || *rate < 1 {
		log.Fatal("the rate must be positive, and the watches between one and the number of keys")
	}
	l := &load{watched: make([]watched, *watches)}
	for range connections {
		l.clients = append(l.clients, loads.Connect(flag.Args()))
	}
	loads.Each((*keys+txnPuts-1)/txnPuts, 8, l.fill)
	loads.Each(*watches, connections, l.watch)

	began := time.Now()
	var group sync.WaitGroup
	for range callers {
		group.Go(func() { l.putOnSchedule(began) })
	}
	l.report(max(*warm, time.Second))
	l.report(period)
	l.isStopping.Store(true)
	group.Wait()
	l.check()
	loads.Print(map[string]int64{"failedCalls": l.failures.Load(), "missedEvents": l.missedEvents.Load()})
}

func (l *load) report(duration time.Duration) {
	began, before := time.Now(), l.done.Load()
	time.Sleep(duration)
	perSecond := float64(l.done.Load()-before) / time.Since(began).Seconds()
	p50, p99 := l.latencies.Take()
	loads.Print(map[string]float64{"putsPerSecond": perSecond, "p50Ms": p50, "p99Ms": p99})
}

// The keys are written in another order than they sort in.
func key(number int) string {
	return fmt.Sprintf("%s%08x", prefix, uint32(number)*0x9e3779b1)
}

// A value is its key, followed by random bytes.
func value(key string) string {
	bytes := make([]byte, valueBytes)
	rand.Read(bytes[copy(bytes, key):])
	return string(bytes)
}

func (l *load) fill(txn int) {
	var puts []clientv3.Op
	for number := txn * txnPuts; number < min(*keys, (txn+1)*txnPuts); number++ {
		name := key(number)
		puts = append(puts, clientv3.OpPut(name, value(name)))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 6*timeout)
	defer cancel()
	_, err := l.clients[txn%connections].Txn(ctx).Then(puts...).Commit()
	loads.Must(err)
}

// Returns when the watch exists. A key's versions count its puts, so a gap in them is a missed event.
func (l *load) watch(number int) {
	name := key(number)
	responses := l.clients[number%connections].Watch(context.Background(), name, clientv3.WithCreatedNotify())
	if created := <-responses; !created.Created {
		log.Fatalf("the watch of %s was not created: %v", name, created.Err())
	}
	go func() {
		version := int64(1)
		for response := range responses {
			loads.Must(response.Err())
			for _, event := range response.Events {
				kv := event.Kv
				if kv.Version <= version || len(kv.Value) != valueBytes || !strings.HasPrefix(string(kv.Value), name) {
					log.Fatalf("the watch of %s has a wrong event after version %d: %v", name, version, event)
				}
				l.missedEvents.Add(kv.Version - version - 1)
				version = kv.Version
				l.watched[number].seen.Store(kv.ModRevision)
			}
		}
		log.Fatalf("the watch of %s ended", name)
	}()
}

func (l *load) putOnSchedule(began time.Time) {
	for last := int64(0); !l.isStopping.Load(); {
		count := int(l.next.Add(1))
		due := began.Add(time.Duration(count) * time.Second / time.Duration(*rate))
		time.Sleep(time.Until(due))
		number := count * 1_000_003 % *keys
		if count%10 == 0 {
			number = count / 10 % *watches
		}
		name := key(number)
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		response, err := l.clients[count%connections].Put(ctx, name, value(name))
		cancel()
		l.latencies.Add(due)
		if err != nil {
			if l.failures.Add(1) == 1 {
				log.Print("the first failed put: ", err)
			}
			continue
		}
		if response.Header.Revision <= last {
			log.Fatalf("a put has revision %d after one with %d", response.Header.Revision, last)
		}
		last = response.Header.Revision
		l.done.Add(1)
		if number < *watches {
			l.watched[number].written.Store(last)
		}
	}
}

func (l *load) check() {
	deadline := time.Now().Add(timeout)
	for i := range l.watched {
		isBehind := func() bool { return l.watched[i].seen.Load() < l.watched[i].written.Load() }
		for isBehind() && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
		if isBehind() {
			l.missedEvents.Add(1)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 6*timeout)
	defer cancel()
	response, err := l.clients[0].Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	loads.Must(err)
	if response.Count != int64(*keys) {
		log.Fatalf("the store has %d of %d keys", response.Count, *keys)
	}
}
