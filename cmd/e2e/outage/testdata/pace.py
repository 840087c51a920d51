# Appended to the Python program of docs/applications.md. Prints its IDs.
while True:
    try:
        os.write(1, f"id {psycopg.__name__} {nextval('orders')}\n".encode())
    except TimeoutError as e:
        print(e, e.__cause__, flush=True)
    time.sleep(int(os.environ["INTERVAL_MS"]) / 1000)
