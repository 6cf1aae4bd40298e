"""Handles the jobs of producer.ts."""

import os

from cronosdb import App, PermanentError, Worker, current_job

app = App(f"redis://127.0.0.1:{os.environ.get('RESP_PORT', 5484)}")


# The parameters are the fields of the job's data.
@app.task(name="count-words")
def count_words(pages: list[str]) -> dict[str, int]:
    if not pages:
        raise PermanentError("The document has no pages")
    words = 0
    for number, page in enumerate(pages, start=1):
        words += len(page.split())
        current_job().progress({"page": number, "of": len(pages)})
    return {"words": words}


Worker(app).run()
