// Command discoveryload is the load of service discovery, for the benchmark (bench/discovery.ts).
//
//	discoveryload [-scale 1] [-cacert FILE -cert FILE -key FILE] ENDPOINT...
//
// 5,000 instances of 50 services each hold a key with a lease of 10 s. They share 500 clients. Another 200 clients each
// watch one service, and 20 instances are replaced each second. Each client has one connection. The connections begin
// evenly spread over the members, and those of a member that stops move evenly to the others, as behind a load balancer.
//
// It prints a line of JSON when all instances are registered, and one for each command on standard input:
//
//	serve  Every client makes calls until they succeed. Reports the clients that were not served within a minute.
//	check  Reports the leases that were lost and the events that were missed since the last check.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"etcd-ts.dev/interop/loads"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const (
	instancesPerClient = 10
	callTimeout        = 10 * time.Second
	patience           = time.Minute
)

var scale = flag.Float64("scale", 1, "multiplies the instances, clients, services and replacements")

type load struct {
	clients  []*clientv3.Client
	services []*service
	watchers []*watcher
	// The current instances. The one at an index always has the same client and service.
	instances []atomic.Pointer[instance]
	rounds    int
}

func main() {
	flag.Parse()
	scaled := func(count float64) int { return max(1, int(count**scale)) }
	l := &load{clients: make([]*clientv3.Client, scaled(500)), watchers: make([]*watcher, scaled(200))}
	l.instances = make([]atomic.Pointer[instance], len(l.clients)*instancesPerClient)
	for number := range scaled(50) {
		l.services = append(l.services, &service{prefix: fmt.Sprintf("/services/%d/", number)})
	}
	loads.Each(len(l.watchers), 20, func(i int) { l.watchers[i] = watch(connect(i), l.services[i%len(l.services)]) })
	loads.Each(len(l.clients), 20, func(i int) { l.clients[i] = connect(i) })
	loads.Each(len(l.instances), 100, l.register)
	go loads.Every(time.Now(), time.Second/time.Duration(scaled(20)), l.replace)
	loads.Print(struct{}{})

	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		switch commands.Text() {
		case "serve":
			loads.Print(map[string]int64{"unservedClients": l.serve()})
		case "check":
			l.check()
			loads.Print(map[string]int64{"lostLeases": lostLeases.Swap(0), "missedEvents": missedEvents.Swap(0)})
		default:
			log.Fatalf("unknown command %q", commands.Text())
		}
	}
}

// By default, Go's client would connect to every member.
func connect(number int) *clientv3.Client {
	first := number % flag.NArg()
	endpoints := slices.Concat(flag.Args()[first:], flag.Args()[:first])
	if number/flag.NArg()%2 == 1 {
		slices.Reverse(endpoints[1:])
	}
	return loads.Connect(endpoints,
		grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "pick_first"}`))
}

func (l *load) register(index int) {
	l.instances[index].Store(register(l.clients[index%len(l.clients)], l.services[index/instancesPerClient%len(l.services)]))
}

func (l *load) replace(count int, _ time.Time) {
	index := count * 1_000_003 % len(l.instances)
	if old := l.instances[index].Swap(nil); old != nil {
		old.retire()
		l.register(index)
	}
}

// The client of an instance is served when a renewal and then a write succeed. A watcher is served when it sees such a
// write. The renewal comes first because it waits for a new leader, whereas a write to a dead one may just time out.
func (l *load) serve() int64 {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	l.rounds++
	round := l.rounds
	var unserved atomic.Int64
	loads.Each(len(l.clients), len(l.clients), func(i int) {
		err := retry(ctx, func(ctx context.Context) error {
			_, err := l.clients[i].KeepAliveOnce(ctx, l.leaseOf(i))
			if err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound) {
				_, err = l.clients[i].Put(ctx, l.services[i%len(l.services)].roundKey(), fmt.Sprint(round))
			}
			return err
		})
		if err != nil {
			unserved.Add(1)
		}
	})
	for _, w := range l.watchers {
		if !until(ctx, func() bool { return w.hasSeenRound(round) }) {
			unserved.Add(1)
		}
	}
	return unserved.Load()
}

func (l *load) leaseOf(client int) clientv3.LeaseID {
	for index := client; index < len(l.instances); index += len(l.clients) {
		if current := l.instances[index].Load(); current != nil {
			return current.lease
		}
	}
	return clientv3.NoLease
}

// Compares each service's instances and watchers with a list of its keys.
func (l *load) check() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	loads.Each(len(l.services), len(l.services), func(i int) {
		s := l.services[i]
		registered := s.registered()
		var list *clientv3.GetResponse
		loads.Must(retry(ctx, func(ctx context.Context) (err error) {
			list, err = l.clients[i].Get(ctx, s.prefix, clientv3.WithPrefix())
			return err
		}))
		stored := map[string]int64{}
		for _, kv := range list.Kvs {
			stored[string(kv.Key)] = kv.ModRevision
		}
		for _, each := range registered {
			if stored[each.key] == 0 {
				each.lose()
			}
		}
		for _, w := range l.watchers {
			if w.service == s {
				until(ctx, func() bool { return w.lacks(registered, stored) == 0 })
				missedEvents.Add(w.lacks(registered, stored))
			}
		}
	})
}

// Repeats a call until it succeeds or the context ends.
func retry(ctx context.Context, call func(context.Context) error) (err error) {
	until(ctx, func() bool {
		attempt, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		err = call(attempt)
		return err == nil
	})
	return err
}

func until(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if ctx.Err() != nil {
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
	return true
}
