// Command recipes runs the recipes of Go's client against an endpoint, and prints the name of each that holds.
//
//	recipes ENDPOINT CA CERTIFICATE KEY USER PASSWORD
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"go.uber.org/zap"
)

const workers, rounds = 4, 10

var (
	ctx    context.Context
	client *clientv3.Client
)

func main() {
	var cancel context.CancelFunc
	ctx, cancel = context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	tls := must(transport.TLSInfo{TrustedCAFile: os.Args[2], CertFile: os.Args[3], KeyFile: os.Args[4]}.ClientConfig())
	client = must(clientv3.New(clientv3.Config{
		Endpoints: os.Args[1:2], TLS: tls, Username: os.Args[5], Password: os.Args[6], Context: ctx, Logger: zap.NewNop(),
	}))
	for _, each := range []struct {
		name string
		run  func()
	}{{"mutex", mutex}, {"election", election}, {"stm", stm}, {"queue", queue}, {"double barrier", barrier}} {
		each.run()
		fmt.Println(each.name)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func expect(holds bool, failure string) {
	if !holds {
		check(errors.New(failure))
	}
}

// together runs work on several goroutines, each with a session of its own.
func together(work func(session *concurrency.Session, worker int)) {
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			session := must(concurrency.NewSession(client))
			work(session, worker)
			check(session.Close())
		})
	}
	group.Wait()
}

func number(text string) int {
	value, _ := strconv.Atoi(text)
	return value
}

func counter(key string) int {
	for _, kv := range must(client.Get(ctx, key)).Kvs {
		return number(string(kv.Value))
	}
	return 0
}

func mutex() {
	together(func(session *concurrency.Session, _ int) {
		lock := concurrency.NewMutex(session, "mutex")
		for range rounds {
			check(lock.Lock(ctx))
			must(client.Put(ctx, "locked", strconv.Itoa(counter("locked")+1)))
			check(lock.Unlock(ctx))
		}
	})
	expect(counter("locked") == workers*rounds, "an increment under the mutex was lost")
}

func election() {
	together(func(session *concurrency.Session, worker int) {
		election := concurrency.NewElection(session, "election")
		check(election.Campaign(ctx, strconv.Itoa(worker)))
		expect(number(string(must(election.Leader(ctx)).Kvs[0].Value)) == worker, "the winner is not the leader")
		check(election.Resign(ctx))
	})
}

func stm() {
	together(func(*concurrency.Session, int) {
		for range rounds {
			must(concurrency.NewSTM(client, func(stm concurrency.STM) error {
				stm.Put("stm", strconv.Itoa(number(stm.Get("stm"))+1))
				return nil
			}))
		}
	})
	expect(counter("stm") == workers*rounds, "an increment in a transaction was lost")
}

func queue() {
	queue := recipe.NewQueue(client, "queue")
	go func() {
		for i := range rounds {
			check(queue.Enqueue(strconv.Itoa(i)))
		}
	}()
	for i := range rounds {
		expect(number(must(queue.Dequeue())) == i, "the queue is out of order")
	}
}

func barrier() {
	var arrived atomic.Int32
	together(func(session *concurrency.Session, _ int) {
		barrier := recipe.NewDoubleBarrier(session, "barrier", workers)
		arrived.Add(1)
		check(barrier.Enter())
		expect(arrived.Load() == workers, "the barrier opened early")
		check(barrier.Leave())
	})
}
