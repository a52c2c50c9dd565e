// Command overloadload offers a secured cluster more calls than it can take, for the benchmark (bench/overload/main.ts).
//
//	overloadload -pods FILE [-deadline 2s] -cacert FILE -cert FILE -key FILE -root-cert FILE -root-key FILE URL...
//
// It stores the pods of the file, and then carries out the commands on its input, each of which is a line of JSON.
// It prints a line of JSON when it is ready, and after each command. A wrong response ends the program with an error.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"etcd-ts.dev/interop/loads"
	"etcd-ts.dev/interop/records"
)

const patience = 30 * time.Second

var (
	podsFile = flag.String("pods", "", "the file with the keys and values to store")
	deadline = flag.Duration("deadline", 2*time.Second, "the deadline of each attempt in a surge")
)

type command struct {
	Seconds float64
	// With this kind, the command measures the calls a second that patient callers get.
	Capacity string
	// Otherwise it is a surge: calls a second by kind, each with so many attempts.
	Rates    map[string]float64
	Attempts int
	// Instead of a rate, each number counts callers that retry for ever.
	Closed bool
}

type surgeReport struct {
	// Successful calls a second by kind, in the second half of the surge.
	Goodput map[string]float64 `json:"goodput"`
	// Successful calls in each second, of all kinds together.
	Timeline []int64     `json:"timeline"`
	Light    lightReport `json:"light"`
	// Attempts that got `too many requests`.
	Refused int64 `json:"refused"`
	// The share of the applied writes whose caller got an error.
	Wasted float64 `json:"wasted"`
	// From the end of the surge until a call of each kind took less than half of the deadline.
	RecoverySeconds float64 `json:"recoverySeconds"`
	Elections       uint64  `json:"elections"`
	// The cores that this program has used, and how late it began its latest call.
	LoadCores  float64 `json:"loadCores"`
	LoadLateMs float64 `json:"loadLateMs"`
}

func main() {
	flag.Parse()
	file, err := os.Open(*podsFile)
	loads.Must(err)
	var pods []records.Record
	records.Read(file, func(key, value string) bool {
		pods = append(pods, records.Record{Key: key, Value: value})
		return true
	})
	light := newLightClient(flag.Arg(0), pods[0].Value)
	loads.Each(len(pods), 32, func(number int) {
		_, err := light.client.Put(context.Background(), pods[number].Key, pods[number].Value)
		loads.Must(err)
	})
	kinds := newCaller(flag.Args(), pods).kinds()
	loads.Print(struct{}{})
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var c command
		loads.Must(input.Decode(&c))
		length := time.Duration(c.Seconds * float64(time.Second))
		if c.Capacity != "" {
			// The light client takes a part of the members' time in a surge too.
			stopLight := light.start()
			rate := capacity(kinds[c.Capacity], length)
			stopLight()
			loads.Print(rate)
		} else {
			loads.Print((&surge{command: c, kinds: kinds, length: length}).run(light))
		}
	}
}

func capacity(k kind, length time.Duration) float64 {
	began := time.Now()
	var number, done atomic.Int64
	loads.Each(k.callers, k.callers, func(int) {
		for time.Since(began) < length {
			if k.attempt(patience, int(number.Add(1))) == nil {
				done.Add(1)
			}
		}
	})
	return float64(done.Load()) / time.Since(began).Seconds()
}

type surge struct {
	command
	kinds                    map[string]kind
	length                   time.Duration
	began                    time.Time
	calls                    sync.WaitGroup
	refused, written, lateMs atomic.Int64
	timeline                 []atomic.Int64
}

func (s *surge) run(light *lightClient) surgeReport {
	before := light.settledStatus()
	stopLight := light.start()
	cpuSeconds := ownCPUSeconds()
	s.timeline = make([]atomic.Int64, s.length/time.Second)
	s.began = time.Now()
	succeeded := map[string]*atomic.Int64{}
	for name, rate := range s.Rates {
		count := new(atomic.Int64)
		succeeded[name] = count
		s.calls.Go(func() { s.offer(s.kinds[name], rate, count) })
	}
	time.Sleep(s.length)
	report := surgeReport{Goodput: map[string]float64{}, LoadLateMs: float64(s.lateMs.Load())}
	report.LoadCores = (ownCPUSeconds() - cpuSeconds) / s.length.Seconds()
	for name, count := range succeeded {
		report.Goodput[name] = float64(count.Load()) / (s.length / 2).Seconds()
	}
	for second := range s.timeline {
		report.Timeline = append(report.Timeline, s.timeline[second].Load())
	}
	report.RecoverySeconds = s.untilQuick().Seconds()
	report.Light = stopLight()
	s.calls.Wait()
	after := light.settledStatus()
	report.Refused, report.Elections = s.refused.Load(), after.RaftTerm-before.RaftTerm
	// The light client has also granted and revoked its lease, and written once more.
	if applied := float64(int64(after.RaftIndex-before.RaftIndex) - report.Light.Calls - 3); applied > 0 {
		report.Wasted = max(0, 1-float64(s.written.Load())/applied)
	}
	return report
}

func (s *surge) isOver() bool {
	return time.Since(s.began) >= s.length
}

func (s *surge) offer(k kind, rate float64, succeeded *atomic.Int64) {
	attempt := func(number int) bool {
		err := s.attempt(k, number)
		elapsed := time.Since(s.began)
		if err == nil && elapsed >= s.length/2 {
			succeeded.Add(1)
		}
		if second := int(elapsed / time.Second); err == nil && second < len(s.timeline) {
			s.timeline[second].Add(1)
		}
		return err == nil
	}
	if s.Closed {
		loads.Each(int(rate), int(rate), func(number int) {
			for !s.isOver() {
				attempt(number)
			}
		})
		return
	}
	for number := 0; !s.isOver(); number++ {
		due := s.began.Add(time.Duration(float64(number) / rate * float64(time.Second)))
		time.Sleep(time.Until(due))
		s.lateMs.Store(max(s.lateMs.Load(), time.Since(due).Milliseconds()))
		s.calls.Go(func() {
			for left := s.Attempts; left > 0 && !attempt(number); left-- {
			}
		})
	}
}

func (s *surge) attempt(k kind, number int) error {
	err := k.attempt(*deadline, number)
	if err == nil && k.writes {
		s.written.Add(1)
	} else if err != nil && strings.Contains(err.Error(), "too many requests") {
		s.refused.Add(1)
	}
	return err
}

// Makes a call of each kind four times in each deadline, until none has been slow for a whole deadline.
func (s *surge) untilQuick() time.Duration {
	ended := time.Now()
	interval := *deadline / 4
	var mutex sync.Mutex
	var slowUntil time.Duration
	for began := time.Duration(0); began < patience; began += interval {
		time.Sleep(time.Until(ended.Add(began)))
		mutex.Lock()
		// The latest calls may still turn out to be slow.
		isOver := began > slowUntil+*deadline*3/2
		mutex.Unlock()
		if isOver {
			break
		}
		for name := range s.Rates {
			s.calls.Go(func() {
				markSlow := func() {
					mutex.Lock()
					defer mutex.Unlock()
					slowUntil = max(slowUntil, began+interval)
					if began+interval > *deadline*3/2 {
						log.Printf("one of the %s was still slow %v after the surge", name, began)
					}
				}
				timer := time.AfterFunc(*deadline/2, markSlow)
				if s.attempt(s.kinds[name], 0) != nil {
					markSlow()
				}
				timer.Stop()
			})
		}
	}
	mutex.Lock()
	defer mutex.Unlock()
	return slowUntil
}

func (k kind) attempt(timeout time.Duration, number int) error {
	return withDeadline(timeout, func(ctx context.Context) error { return k.call(ctx, number) })
}

func withDeadline(timeout time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return call(ctx)
}

func ownCPUSeconds() float64 {
	var usage syscall.Rusage
	loads.Must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}
