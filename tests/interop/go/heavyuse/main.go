// Command heavyuse puts heavy but legitimate load on an etcd endpoint with Go's client. It exits with 1 when a
// request fails that should succeed, including the unrelated requests that share the connection.
//
//	heavyuse ENDPOINT SCENARIO COUNT [MEGABYTES]
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

type load struct {
	ctx       context.Context
	client    *clientv3.Client
	endpoint  string
	count     int
	megabytes int
}

var scenarios = map[string]func(load) error{
	"watch-cancel":    cancelWatches,
	"mutex":           contendForMutex,
	"short-deadlines": missDeadlines,
	"large-ranges":    readLargeRanges,
	"large-events":    watchLargeEvents,
	"large-metadata":  sendLargeMetadata,
	"streams":         openStreams,
	"connections":     openConnections,
}

func main() {
	if len(os.Args) < 4 || scenarios[os.Args[2]] == nil {
		fmt.Fprintln(os.Stderr, "usage: heavyuse ENDPOINT SCENARIO COUNT [MEGABYTES]")
		os.Exit(2)
	}
	if err := run(); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[2], err)
		os.Exit(1)
	}
}

func run() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	work := load{ctx: ctx, endpoint: os.Args[1], megabytes: 1}
	var err error
	if work.count, err = strconv.Atoi(os.Args[3]); err != nil {
		return err
	}
	if len(os.Args) > 4 {
		if work.megabytes, err = strconv.Atoi(os.Args[4]); err != nil {
			return err
		}
	}
	// Retries would hide the failures that this program looks for.
	config := clientv3.Config{Endpoints: []string{work.endpoint}, Logger: zap.NewNop(), MaxUnaryRetries: 1}
	if work.client, err = clientv3.New(config); err != nil {
		return err
	}
	defer work.client.Close()
	if _, err = work.client.Put(ctx, "unrelated", "x"); err != nil {
		return err
	}

	started := time.Now()
	done := make(chan struct{})
	unrelated := make(chan error, 1)
	var slowest time.Duration
	go func() { unrelated <- putUntil(work, done, &slowest) }()
	lost := watchConnection(ctx, work.client.ActiveConnection())
	err = scenarios[os.Args[2]](work)
	close(done)
	err = errors.Join(err, <-unrelated, lost())
	fmt.Printf("%s: %d in %v, slowest unrelated put %v\n", os.Args[2], work.count,
		time.Since(started).Round(time.Millisecond), slowest.Round(time.Millisecond))
	return err
}

// putUntil sends unrelated requests on the connection under load.
func putUntil(work load, done <-chan struct{}, slowest *time.Duration) error {
	for {
		select {
		case <-done:
			return nil
		case <-time.After(20 * time.Millisecond):
		}
		started := time.Now()
		if _, err := work.client.Put(work.ctx, "unrelated", "x"); err != nil {
			return fmt.Errorf("an unrelated put failed: %w", err)
		}
		*slowest = max(*slowest, time.Since(started))
	}
}

// watchConnection returns a function that reports whether the connection was lost since.
func watchConnection(ctx context.Context, connection *grpc.ClientConn) func() error {
	changed := make(chan bool, 1)
	go func() { changed <- connection.WaitForStateChange(ctx, connectivity.Ready) }()
	return func() error {
		if len(changed) > 0 {
			return errors.New("the server closed the connection")
		}
		return nil
	}
}

// each calls work with 0 to count-1 on that many goroutines, and summarizes the failures.
func each(count, goroutines int, work func(i int) error) error {
	failures := make(chan error, count)
	var group sync.WaitGroup
	for first := range min(count, goroutines) {
		group.Go(func() {
			for i := first; i < count; i += goroutines {
				if err := work(i); err != nil {
					failures <- err
				}
			}
		})
	}
	group.Wait()
	if failed := len(failures); failed > 0 {
		return fmt.Errorf("%d of %d failed, the first with: %w", failed, count, <-failures)
	}
	return nil
}
