// Opens TLS connections for the benchmark (bench/tls.ts), ten at a time, and prints how many it made per second.
// Each has a full handshake and one get. The certificate is the client's own and also the one that it trusts.
//
//	tlsload ENDPOINT CERTIFICATE KEY DURATION
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	callers = 10
	// A gRPC message of three bytes: a RangeRequest for the key "x".
	rangeRequest = "\x00\x00\x00\x00\x03\x0a\x01x"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connectAndGet(endpoint string, config *tls.Config) {
	transport := &http.Transport{TLSClientConfig: config.Clone(), ForceAttemptHTTP2: true, DisableKeepAlives: true}
	client := http.Client{Transport: transport, Timeout: 10 * time.Second}
	url := "https://" + endpoint + "/etcdserverpb.KV/Range"
	response, err := client.Post(url, "application/grpc", strings.NewReader(rangeRequest))
	must(err)
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	must(err)
	if response.Trailer.Get("grpc-status") != "0" {
		log.Fatal("the get failed: ", response.Status, response.Header, response.Trailer)
	}
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: tlsload ENDPOINT CERTIFICATE KEY DURATION")
	}
	certificate, err := tls.LoadX509KeyPair(os.Args[2], os.Args[3])
	must(err)
	duration, err := time.ParseDuration(os.Args[4])
	must(err)
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AddCert(certificate.Leaf)
	var connections atomic.Int64
	var workers sync.WaitGroup
	began := time.Now()
	for range callers {
		workers.Go(func() {
			for time.Since(began) < duration {
				connectAndGet(os.Args[1], config)
				connections.Add(1)
			}
		})
	}
	workers.Wait()
	fmt.Println(float64(connections.Load()) / time.Since(began).Seconds())
}
