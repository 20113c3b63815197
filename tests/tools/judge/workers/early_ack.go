package main // A goroutine for each task, which is acknowledged at once.

import (
	"encoding/json"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

type task struct{ Payload struct{ Seconds float64 } }

func main() {
	connection, err := amqp.Dial(os.Getenv("AMQP_URL"))
	if err != nil {
		panic(err)
	}
	channel, _ := connection.Channel()
	channel.Qos(4, 0, false)
	deliveries, _ := channel.Consume(os.Args[2], "", false, false, false, false, nil)
	for delivery := range deliveries {
		var found task
		json.Unmarshal(delivery.Body, &found)
		go time.Sleep(time.Duration(found.Payload.Seconds * 1e9))
		delivery.Ack(false)
	}
}
