// Inserts with the pgx programs of docs/applications.md, from three goroutines.
package main

import (
	"context"
	"fmt"
	"log"
	"os/signal"
	"sync"
	"syscall"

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
				cached, direct := "pgx", "pgxpool"
				if i%3 == 1 {
					cached, direct = "refused", "refused"
				}
				if err := addOrder(ctx, shop, cached); err != nil {
					fmt.Println(err)
				}
				if err := addDirectly(ctx, shop, "orders", direct); err != nil {
					fmt.Println(err)
				}
			}
		})
	}

	adding.Wait()

	fmt.Println("done")

	for {
		var item, sequence string
		if _, err := fmt.Scan(&item, &sequence); err != nil {
			return
		}
		if orders.Name != sequence {
			orders = &Sequence{Name: sequence}
		}

		ctx, stop := signal.NotifyContext(ctx, syscall.SIGUSR1)
		if item == "pgx" {
			err = addOrder(ctx, shop, item)
		} else {
			err = addDirectly(ctx, shop, sequence, item)
		}

		if ctx.Err() != nil {
			fmt.Println("done")
		}
		stop()

		if err != nil {
			fmt.Println(err)
		}

		fmt.Println("done")
	}
}

func addDirectly(ctx context.Context, shop *pgxpool.Pool, sequence, item string) error {
	id, err := nextval(ctx, sequence)
	if err == nil {
		_, err = shop.Exec(ctx, "INSERT INTO orders VALUES ($1, $2)", id, item)
	}
	return err
}
