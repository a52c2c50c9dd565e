// Package records reads the keys and values that the benchmark (bench/large/driver.ts) sends to a load generator.
package records

import (
	"bufio"
	"encoding/binary"
	"io"
	"log"
	"os"
)

// Input yields the records of standard input until it ends. Each has two big-endian uint32 sizes, the key and the value.
func Input(yield func(key, value string) bool) {
	Read(os.Stdin, yield)
}

// Read is Input for any source.
func Read(source io.Reader, yield func(key, value string) bool) {
	input := bufio.NewReaderSize(source, 64<<10)
	for {
		var sizes [8]byte
		if _, err := io.ReadFull(input, sizes[:]); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		keySize := binary.BigEndian.Uint32(sizes[:])
		bytes := make([]byte, keySize+binary.BigEndian.Uint32(sizes[4:]))
		if _, err := io.ReadFull(input, bytes); err != nil {
			log.Fatal(err)
		}
		if !yield(string(bytes[:keySize]), string(bytes[keySize:])) {
			return
		}
	}
}

type Record struct{ Key, Value string }

// All reads the whole input.
func All() (all []Record) {
	for key, value := range Input {
		all = append(all, Record{key, value})
	}
	return all
}
