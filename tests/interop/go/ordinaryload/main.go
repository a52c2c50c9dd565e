// Command ordinaryload is the load of a small Kubernetes, for the benchmark (bench/ordinary.ts). It uses Go's client in
// its default configuration, and prints one line of JSON for each phase.
//
//	ordinaryload [-periods 1] [-cacert FILE -cert FILE -key FILE -root-cert FILE -root-key FILE] ENDPOINT...
//
// The first phase stores 15,000 random values of 3 kB in transactions of 100. Each later one is a period of 20 s with
// 100 guarded updates and 100 gets a second, a watch with previous values, a list of all keys in pages of 500 every
// 5 s, and a compaction every 14 s. A call that fails, or gives a wrong response, ends the program with an error.
//
// Records on standard input replace the random values, and are stored in transactions of 50. Their first half has the
// keys and first values. The second half has the same keys with other values, and updates alternate between the two.
package main

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"etcd-ts.dev/interop/loads"
	"etcd-ts.dev/interop/records"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	prefix     = "/registry/pods/"
	valueBytes = 3000
	pageKeys   = 500
	period     = 20 * time.Second
	timeout    = 30 * time.Second
)

var periods = flag.Int("periods", 1, "periods of 20 s that follow the storing of the values")

var given = records.All()
var keys, txnPuts = 15_000, 100

type phase struct {
	Ms          float64 `json:"ms"`
	UpdateP50Ms float64 `json:"updateP50Ms"`
	UpdateP99Ms float64 `json:"updateP99Ms"`
	GetP99Ms    float64 `json:"getP99Ms"`
	// The median of the lists that ended in this period.
	ListMs float64 `json:"listMs"`
}

type load struct {
	client, root         *clientv3.Client
	revisions            []atomic.Int64
	updates, gets, lists loads.Latencies
	updated, watched     atomic.Int64
	compactAt            atomic.Int64
}

func main() {
	flag.Parse()
	if len(given) > 0 {
		keys, txnPuts = len(given)/2, 50
	}
	l := &load{client: loads.Connect(flag.Args()), root: loads.ConnectAsRoot(flag.Args()), revisions: make([]atomic.Int64, keys)}
	began := time.Now()
	l.fill()
	loads.Print(phase{Ms: loads.MsSince(began)})

	began = time.Now()
	go l.watch()
	go loads.Every(began, 10*time.Millisecond, l.update)
	go loads.Every(began.Add(5*time.Millisecond), 10*time.Millisecond, l.get)
	go loads.Every(began, 5*time.Second, l.list)
	go loads.Every(began, 14*time.Second, l.compact)
	for i := range *periods {
		updated := l.updated.Load()
		time.Sleep(time.Until(began.Add(time.Duration(i+1) * period)))
		if watched := l.watched.Load(); watched < updated {
			log.Fatalf("the watch has %d events a period after %d updates", watched, updated)
		}
		p := phase{Ms: period.Seconds() * 1000}
		p.UpdateP50Ms, p.UpdateP99Ms = l.updates.Take()
		_, p.GetP99Ms = l.gets.Take()
		p.ListMs, _ = l.lists.Take()
		loads.Print(p)
	}
}

// The keys are written in another order than they sort in.
func key(number int) string {
	if len(given) > 0 {
		return given[number].Key
	}
	id := uint32(number) * 0x9e3779b1
	return fmt.Sprintf("%snamespace-%02x/pod-%08x", prefix, id>>26, id)
}

func value(number, version int) string {
	if len(given) > 0 {
		return given[version%2*keys+number].Value
	}
	bytes := make([]byte, valueBytes)
	rand.Read(bytes)
	return string(bytes)
}

func isValueOf(number int, found []byte) bool {
	if len(given) > 0 {
		return string(found) == value(number, 0) || string(found) == value(number, 1)
	}
	return len(found) == valueBytes
}

func (l *load) do(op clientv3.Op) clientv3.OpResponse {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	response, err := l.client.Do(ctx, op)
	loads.Must(err)
	return response
}

func (l *load) fill() {
	for first := 0; first < keys; first += txnPuts {
		puts := make([]clientv3.Op, txnPuts)
		for i := range puts {
			puts[i] = clientv3.OpPut(key(first+i), value(first+i, 0))
		}
		revision := l.do(clientv3.OpTxn(nil, puts, nil)).Txn().Header.Revision
		for i := range puts {
			l.revisions[first+i].Store(revision)
		}
	}
}

func (l *load) update(count int, due time.Time) {
	number := count * 1_000_003 % keys
	name := key(number)
	guard := []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(name), "=", l.revisions[number].Load())}
	response := l.do(clientv3.OpTxn(guard, []clientv3.Op{clientv3.OpPut(name, value(number, 1+count/keys))}, []clientv3.Op{clientv3.OpGet(name)})).Txn()
	if !response.Succeeded {
		log.Fatalf("the guard of %s failed", name)
	}
	l.revisions[number].Store(response.Header.Revision)
	l.updated.Add(1)
	l.updates.Add(due)
}

func (l *load) get(count int, due time.Time) {
	number := (count*7_368_787 + 1) % keys
	written := l.revisions[number].Load()
	kvs := l.do(clientv3.OpGet(key(number))).Get().Kvs
	if len(kvs) != 1 || kvs[0].ModRevision < written || !isValueOf(number, kvs[0].Value) {
		log.Fatalf("a get of %s is missing or stale", key(number))
	}
	l.gets.Add(due)
}

// All pages are read at the revision of the first, as Kubernetes does.
func (l *load) list(_ int, due time.Time) {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	seen, revision := 0, int64(0)
	for from, more := prefix, true; more; {
		page := l.do(clientv3.OpGet(from, end, clientv3.WithLimit(pageKeys), clientv3.WithRev(revision))).Get()
		if revision == 0 {
			revision = page.Header.Revision
		}
		seen += len(page.Kvs)
		from, more = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", page.More
	}
	if seen != keys {
		log.Fatalf("a list has %d of %d keys", seen, keys)
	}
	l.lists.Add(due)
}

// Keeps one interval of history. Only root may compact.
func (l *load) compact(int, time.Time) {
	if revision := l.compactAt.Swap(l.do(clientv3.OpGet(prefix)).Get().Header.Revision); revision > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := l.root.Compact(ctx, revision)
		loads.Must(err)
	}
}

func (l *load) watch() {
	from := clientv3.WithRev(l.revisions[keys-1].Load() + 1)
	for response := range l.client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), from) {
		loads.Must(response.Err())
		l.watched.Add(int64(len(response.Events)))
	}
}
