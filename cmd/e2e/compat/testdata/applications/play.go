// Inserts with the pgx programs of docs/applications.md, from three goroutines.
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
	orders := NewSequence(ctx, "orders")
	var adding sync.WaitGroup
	for range 3 {
		adding.Go(func() {
			for i := range 6 {
				cached, direct := "pgx", "pgxpool"
				if i%3 == 1 {
					cached, direct = "refused", "refused"
				}
				if err := addOrder(ctx, shop, orders, cached); err != nil {
					fmt.Println(err)
				}
				id, err := nextval(ctx, "orders")
				if err == nil {
					_, err = shop.Exec(ctx, "INSERT INTO orders VALUES ($1, $2)", id, direct)
				}
				if err != nil {
					fmt.Println(err)
				}
			}
		})
	}
	adding.Wait()
}
