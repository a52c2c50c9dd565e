// Measures processes for the wide benchmark (bench/wide). It reads a request on each line of standard input, and prints a
// line of JSON for each.
//
//	{"cpuOf": PID}                                     the CPU time of a running process
//	{"start": [WORD...], "in": FILE, "out": FILE, "log": FILE}  starts a program, and prints its pid
//	{}                                                 waits for that program, and prints what it has used
//
// Node has no call for either figure, and /proc counts in steps of 10 ms. This is a program of its own, and a small one,
// because Linux counts the memory of a parent towards the peak of its child.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"os/exec"
	"syscall"
	"time"
	"unsafe"
)

type request struct {
	CPUOf        int32
	Start        []string
	In, Out, Log string
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Includes threads that have ended. The clock's id is that of clock_getcpuclockid(3).
func cpuMs(pid int32) float64 {
	var used syscall.Timespec
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|2), uintptr(unsafe.Pointer(&used)), 0); errno != 0 {
		log.Fatalf("the CPU time of process %d: %v", pid, errno)
	}
	return float64(used.Nano()) / 1e6
}

func start(r request) *exec.Cmd {
	in, out, logFile := must(os.Open(r.In)), must(os.Create(r.Out)), must(os.Create(r.Log))
	defer in.Close()
	defer out.Close()
	defer logFile.Close()
	program := exec.Command(r.Start[0], r.Start[1:]...)
	program.Stdin, program.Stdout, program.Stderr = in, out, logFile
	must(0, program.Start())
	return program
}

func wait(program *exec.Cmd, began time.Time) map[string]any {
	err := program.Wait()
	state := program.ProcessState
	if state == nil {
		log.Fatal(err)
	}
	return map[string]any{
		"exitCode":  state.ExitCode(),
		"cpuMs":     (state.UserTime() + state.SystemTime()).Seconds() * 1000,
		"wallMs":    time.Since(began).Seconds() * 1000,
		"peakBytes": state.SysUsage().(*syscall.Rusage).Maxrss * 1024,
	}
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	ended := make(chan map[string]any, 1)
	for {
		var r request
		err := input.Decode(&r)
		if err == io.EOF {
			return
		}
		must(0, err)
		switch {
		case r.CPUOf != 0:
			must(0, output.Encode(cpuMs(r.CPUOf)))
		case r.Start != nil:
			began := time.Now()
			program := start(r)
			must(0, output.Encode(program.Process.Pid))
			go func() { ended <- wait(program, began) }()
		default:
			must(0, output.Encode(<-ended))
		}
	}
}
