"""A CronosDB worker in Python. It needs the package in clients/python: see docs/guides/python.md.

    python3 worker.py                                                # works until Ctrl-C
    python3 -c "from worker import mail; print(mail.delay('ann').get())"

Both commands use the server in $CRONOS_RESP_URL, by default redis://localhost:5484.
"""

import logging

from cronosdb import App, PermanentError, Retry, Worker, current_job

app = App()


@app.task(retry=Retry(attempts=5, backoff=2), timeout=60)
def mail(user: str) -> str:
    if not user:
        raise PermanentError("The mail has no recipient")
    return f"Sent to {user} in attempt {current_job().attempt}"


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    Worker(app).run()
