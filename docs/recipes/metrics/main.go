package main

import (
	"context"
	"errors"
	"log"

	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel/exporters/stdout/stdoutmetric"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
	"github.com/lilith/distlock/single"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	exporter, err := stdoutmetric.New() // a service uses otlpmetrichttp or prometheus
	if err != nil {
		return err
	}
	meters := metric.NewMeterProvider(metric.WithReader(metric.NewPeriodicReader(exporter)))
	hooks, err := otellock.New(otellock.WithMeterProvider(meters))
	if err != nil {
		return err
	}
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7001"})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", Trace: hooks})
	if err != nil {
		return err
	}
	defer locker.Close() // before the process exits
	err = locker.Do(ctx, "export", func(ctx context.Context) error { return ctx.Err() })
	return errors.Join(err, meters.Shutdown(ctx)) // Shutdown exports what was measured
}
