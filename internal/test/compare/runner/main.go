//go:build integration

// Runner is the program that .ci/compare builds twice. With -serve it plays the situations that its input
// names. Otherwise it starts both builds with -serve, and compares their figures.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/compare/play"
)

var (
	serves   = flag.Bool("serve", false, "play the situations that the input names")
	baseline = flag.String("baseline", "", "the other build of this program")
	kept     = flag.String("record", "", "the file that keeps that build's figures for later runs")
	commit   = flag.String("commit", "", "the commit of that build's library")
	seed     = flag.Uint64("seed", 1, "chooses the sample of situations")
	only     = flag.String("only", "", "play only the situations of the sample that match this regular expression")
	noTrades = flag.Bool("no-trades", false, "also report what is worse on purpose")
)

func main() {
	log.SetFlags(0)
	if flag.Parse(); *serves {
		testing.Main(nil, []testing.InternalTest{{Name: "Serve", F: serve}}, nil, nil) // only a test can have virtual time
	}
	wanted := must(regexp.Compile(*only))
	isUnwanted := func(s compare.Situation) bool { return !wanted.MatchString(s.String()) }
	situations, minRounds := slices.DeleteFunc(append(play.Space.Sample(*seed), play.Aimed...), isUnwanted), 1
	if flag.NArg() > 0 {
		situations, minRounds = nil, 12
	}
	for _, name := range flag.Args() {
		situations = append(situations, must(play.Parse(name)))
	}
	known := readRecord(*kept, *baseline)
	worse, sums := judgeAll(situations, minRounds, known)
	var traded compare.Figures
	if !*noTrades {
		traded = compare.TradesAgainst(*commit).SumLimits()
	}
	text, sumsHold := sums.Report(traded)
	fmt.Printf("%s%d of %d situations are worse than at %.7s\n", text, worse, len(situations), *commit)
	isWholeSample := *only == "" && flag.NArg() == 0
	areSumsWorse := isWholeSample && !sumsHold
	if worse > 0 || areSumsWorse {
		os.Exit(1)
	}
	if !isWholeSample {
		return
	}
	// Only a whole sample that passes is kept, so that a baseline with rare luck cannot fail all later runs.
	if err := known.write(*kept); err != nil {
		log.Print("the baseline's figures were not kept: ", err)
	}
}

// judgeAll prints the situations that are worse, and returns their number and the sums.
func judgeAll(situations []compare.Situation, minRounds int, known *record) (worse int, sums compare.Sums) {
	var next atomic.Int64
	var mu sync.Mutex
	var judges sync.WaitGroup
	sums = compare.NewSums()
	for range runtime.GOMAXPROCS(0) {
		judges.Go(func() {
			before, after := startPlayer(*baseline), startPlayer(must(os.Executable()))
			defer before.stop()
			defer after.stop()
			for i := next.Add(1); int(i) <= len(situations); i = next.Add(1) {
				s := situations[i-1]
				tolerances, trades := limitsOf(s)
				findings := compare.Judge(minRounds, tolerances, trades, func(round int) (was, is compare.Figures) {
					was, is = known.play(before, s, round), after.play(s, round)
					if round == 0 {
						mu.Lock()
						defer mu.Unlock()
						sums.Add(was, is)
					}
					return was, is
				})
				if len(findings) > 0 {
					mu.Lock()
					worse++
					fmt.Print(report(s, findings))
					mu.Unlock()
				}
			}
		})
	}
	judges.Wait()
	return worse, sums
}

// limitsOf returns what may be worse in s.
func limitsOf(s compare.Situation) (compare.Tolerances, []compare.Trade) {
	tolerances, hasTrouble := compare.WithoutTrouble, play.HasTrouble(s)
	if hasTrouble {
		tolerances = compare.InTrouble
	}
	if *noTrades {
		return tolerances, nil
	}
	return tolerances, compare.TradesAgainst(*commit).For(s, hasTrouble)
}

func report(s compare.Situation, findings []compare.Finding) string {
	text := fmt.Sprintf("worse: bash .ci/compare %.7s %v\n", *commit, s)
	for _, f := range findings {
		text += fmt.Sprintf("\t%s: %.2f, was %.2f\n", f.Figure, f.After, f.Before)
	}
	return text
}

// serve answers each line of its input, a situation and a round, with a line of figures. All plays share
// one synctest bubble, because go-redis pools timers across clients.
func serve(t *testing.T) {
	logging.Disable()
	synctest.Test(t, func(*testing.T) {
		for input := bufio.NewReader(os.Stdin); ; {
			var name string
			var round int
			if _, err := fmt.Fscanln(input, &name, &round); err != nil {
				os.Exit(0)
			}
			fmt.Printf("%s\n", must(json.Marshal(play.Round(must(play.Parse(name)), round))))
		}
	})
}

// A player is a process that runs serve.
type player struct {
	*exec.Cmd
	input  io.WriteCloser
	output *json.Decoder
}

func startPlayer(program string) player {
	cmd := exec.Command(program, "-serve")
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOMAXPROCS=1", "GOGC=800"), os.Stderr
	p := player{cmd, must(cmd.StdinPipe()), json.NewDecoder(must(cmd.StdoutPipe()))}
	return must(p, cmd.Start())
}

// play returns the figures of one round. A library that spins, or holds a mutex across I/O, stops virtual
// time. Its process then prints its goroutines, and the comparison fails.
func (p player) play(s compare.Situation, round int) (figures compare.Figures) {
	defer time.AfterFunc(2*time.Minute, func() { _ = p.Process.Signal(syscall.SIGQUIT) }).Stop()
	must(fmt.Fprintln(p.input, s, round))
	if err := p.output.Decode(&figures); err != nil {
		log.Fatalf("%s did not finish round %d of %v: %v", p.Path, round, s, err)
	}
	return figures
}

func (p player) stop() { _, _ = p.input.Close(), p.Wait() }

func must[T any](value T, err error) T {
	if err != nil {
		log.Print(err)
		os.Exit(2)
	}
	return value
}
