// Calls the two Go programs of docs/applications.md, and prints their IDs.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"
)

func pace(name string, interval time.Duration, next func(context.Context) (int64, error)) {
	for range time.Tick(interval) {
		if id, err := next(context.Background()); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("id", name, id)
		}
	}
}

func main() {
	// The callers run at the same moments, so that the pool opens several connections to the first node.
	for i := range 4 {
		go pace(fmt.Sprint("pgxpool/", i), 200*time.Millisecond, func(ctx context.Context) (int64, error) { return nextval(ctx, "orders") })
	}
	milliseconds, _ := strconv.Atoi(os.Getenv("INTERVAL_MS")) // The test sets it.
	pace("pgx", time.Duration(milliseconds)*time.Millisecond, orders.Next)
}
