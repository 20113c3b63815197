package main // RabbitMQ's tutorial two, with amqp091-go.

import (
	"bytes"
	"log"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func main() {
	channel := must(must(amqp.Dial(os.Getenv("AMQP_URL"))).Channel())
	channel.Qos(1, 0, false)
	deliveries := must(channel.Consume(os.Args[2], "", false, false, false, false, nil))
	go func() {
		for delivery := range deliveries {
			log.Printf("Received a message: %s", delivery.Body)
			time.Sleep(time.Duration(bytes.Count(delivery.Body, []byte("."))) * time.Second)
			delivery.Ack(false)
		}
	}()
	select {}
}
