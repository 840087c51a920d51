// Inserts with the pgx program of docs/applications.md, from three goroutines.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	ctx := context.Background()
	shop, err := pgxpool.New(ctx, "dbname=shop user=app")
	if err != nil {
		log.Fatal(err)
	}
	var adding sync.WaitGroup
	for range 3 {
		adding.Go(func() {
			for i := range 6 {
				item := "pgx"
				if i%3 == 1 {
					item = "refused"
				}
				if err := addOrder(ctx, shop, item); err != nil {
					fmt.Println(err)
				}
			}
		})
	}
	adding.Wait()
}
