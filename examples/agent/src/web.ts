/** The web process. It contains the database and the worker. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { CronosError, JobError, open } from "cronosdb";
import { defineAgent } from "./agent.ts";
import { model } from "./model.ts";
import { addSampleOrder } from "./tools.ts";

const page = readFileSync(new URL("../src/page.html", import.meta.url));
const agent = defineAgent(model);
const db = await open("./data");
await addSampleOrder(db);
db.workflows.work(agent, { concurrency: 20 });

async function respond(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
  const { id = "", question = "", approval = "", answer } = Object.fromEntries(searchParams);
  switch (`${request.method} ${pathname}`) {
    case "GET /":
      return response.writeHead(200, { "content-type": "text/html; charset=utf-8" }).end(page);
    case "POST /ask":
      await db.workflows.start(agent, id, question);
      return response.end();
    case "POST /decide":
      await db.workflows.signal(agent, id, approval, answer === "yes", { id: approval });
      return response.end();
    case "GET /output":
      return sendOutput(response, id, request.headers["last-event-id"]?.toString());
    default:
      return response.writeHead(404).end("Unknown route");
  }
}

/** Each event's id is its cursor, which a browser sends back as Last-Event-ID when it reconnects. */
async function sendOutput(response: ServerResponse, id: string, after?: string): Promise<void> {
  const handle = db.workflows.handle(agent, id);
  const closed = new AbortController();
  response.once("close", () => closed.abort());
  response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" });
  response.write("retry: 500\n\n");
  for await (const { cursor, ...output } of handle.stream({ after, signal: closed.signal })) {
    response.write(`id: ${cursor}\ndata: ${JSON.stringify(output)}\n\n`);
  }
  let status = "Done";
  try {
    await handle.result({ signal: closed.signal });
  } catch (error) {
    if (!(error instanceof JobError)) throw error;
    status = error.message;
  }
  response.end(`event: end\ndata: ${JSON.stringify(status)}\n\n`);
}

const server = createServer((request, response) => {
  respond(request, response).catch((error: unknown) => {
    const isBadRequest = error instanceof CronosError && error.kind === "request";
    if (response.headersSent) response.destroy();
    else response.writeHead(isBadRequest ? 400 : 500).end(String(error));
  });
});

server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => {
  console.log(`App: http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  console.log(`Process: ${process.pid}`);
});

// A stream can stay open for a day, so disconnect the browsers. They resume after the next start.
const stop = () => server.close(() => db.close()).closeAllConnections();
process.once("SIGINT", stop).once("SIGTERM", stop);
