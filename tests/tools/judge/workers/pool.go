package main // Four goroutines, which acknowledge after the work. It connects again.

import (
	"encoding/json"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

type task struct {
	Operation string
	Payload   struct{ Seconds float64 }
}

func work(deliveries <-chan amqp.Delivery, workers *sync.WaitGroup) {
	defer workers.Done()
	for delivery := range deliveries {
		var found task
		if json.Unmarshal(delivery.Body, &found) != nil || found.Operation != "sleep" {
			delivery.Reject(false)
			continue
		}
		time.Sleep(time.Duration(found.Payload.Seconds * 1e9))
		delivery.Ack(false)
	}
}

func consume(stop chan os.Signal) (stopped bool, err error) {
	connection, err := amqp.Dial(os.Getenv("AMQP_URL"))
	if err != nil {
		return false, err
	}
	defer connection.Close()
	channel, err := connection.Channel()
	if err != nil {
		return false, err
	}
	channel.Qos(4, 0, false)
	deliveries, err := channel.Consume(os.Args[2], "pool", false, false, false, false, nil)
	if err != nil {
		return false, err
	}
	var workers sync.WaitGroup
	done := make(chan bool)
	for i := 0; i < 4; i++ {
		workers.Add(1)
		go work(deliveries, &workers)
	}
	go func() { workers.Wait(); close(done) }()
	select {
	case <-done:
		return false, nil
	case <-stop:
		channel.Cancel("pool", false)
		<-done
		return true, nil
	}
}

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	for {
		stopped, err := consume(stop)
		if stopped {
			return
		}
		log.Print("connecting again: ", err)
		time.Sleep(time.Second)
	}
}
