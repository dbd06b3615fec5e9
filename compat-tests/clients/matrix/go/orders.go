// What the drivers in Go share: the orders of ../README.md. It is built together with the files of one library.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	retentionKey   = "retention.ms"
	commitInterval = 200 * time.Millisecond
	heartbeat      = 300 * time.Millisecond
	patienceMs     = 30_000
)

var (
	brokers   = strings.Split(os.Args[1], ",")
	retention = "3600000"
	errLacks  = errors.New("the library has no such call")
)

// An order's context ends when it is stopped.
type order struct {
	context.Context
	id string
}

// A plan says what a producer sends.
type plan struct {
	topic, acks, codec string
	count              int
	pause              time.Duration
}

func (o order) say(words ...any) {
	fmt.Println(o.id, strings.ReplaceAll(strings.TrimSpace(fmt.Sprintln(words...)), "\n", " "))
}

func (o order) read(value []byte, partition int, offset int64) {
	o.say("read", strings.Fields(string(value))[0], partition, offset)
}

// each sends the records of a plan one at a time; send returns the offset.
func (o order) each(p plan, send func(partition int32, value []byte) (int64, error)) error {
	for number := 0; number < p.count && o.Err() == nil; number++ {
		offset, err := send(int32(number%2), fmt.Appendf(nil, "%s:%d %s", o.id, number, strings.Repeat("x", 200)))
		if err != nil {
			return err
		}
		o.say("acked", number, offset)
		time.Sleep(p.pause)
	}
	return nil
}

func (o order) carryOut(verb string, args []string) {
	var answer any = ""
	var err error
	switch verb {
	case "produce":
		count, _ := strconv.Atoi(args[3])
		pause, _ := time.ParseDuration(args[4] + "ms")
		err = produce(o, plan{args[0], args[1], args[2], count, pause})
	case "consume":
		err = consume(o, args[0], args[1])
	default:
		answer, err = call(o, verb, args[0], args[len(args)-1])
	}
	switch {
	case errors.Is(err, errLacks):
		o.say("lacks")
	case err != nil:
		o.say("failed", err)
	default:
		o.say("done", answer)
	}
}

func main() {
	stops := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[1] == "stop" {
			stops[words[0]]()
			continue
		}
		ctx, stop := context.WithCancel(context.Background())
		stops[words[0]] = stop
		go order{ctx, words[0]}.carryOut(words[1], words[2:])
	}
}
