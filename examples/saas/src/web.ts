/** The web process. It contains the database, and serves it to the workers and the console. */
import { createServer } from "node:http";
import type { IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { CronosError, open } from "cronosdb";
import { configure } from "./app.ts";
import { cardUpdated } from "./dunning.ts";
import { exportNotes } from "./export.ts";
import type { Note } from "./model.ts";
import { signUp, subscribe } from "./trial.ts";

const { PORT = 3000, CONSOLE_PORT = 8080, GRPC_PORT = 9000 } = process.env;

const db = await open("./data", { listen: { http: `:${CONSOLE_PORT}`, grpc: `:${GRPC_PORT}` } });
await configure(db);

const routes: Record<string, (user: string, text: string) => Promise<unknown>> = {
  "POST /signup": (user) => signUp(db, user),
  "POST /subscribe": (user) => subscribe(db, user),
  "POST /card": (user) => cardUpdated(db, user),
  "POST /notes": (user, text) => db.bucket<Note>("notes").insert({ user, text }),
  "POST /export": (user) => exportNotes(db, user),
};

async function respond(request: IncomingMessage): Promise<[status: number, body: unknown]> {
  try {
    const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
    const route = routes[`${request.method} ${pathname}`];
    const user = searchParams.get("user");
    if (!route) return [404, { error: "Unknown route" }];
    if (!user) return [400, { error: "The parameter user is missing" }];
    return [200, (await route(user, searchParams.get("text") ?? "")) ?? {}];
  } catch (error) {
    const isUnknown = error instanceof CronosError && error.code === "NOT_FOUND";
    return [isUnknown ? 404 : 500, { error: String(error) }];
  }
}

const server = createServer(async (request, response) => {
  const [status, body] = await respond(request);
  response.writeHead(status, { "content-type": "application/json" });
  response.end(`${JSON.stringify(body)}\n`);
});

server.listen(Number(PORT), "127.0.0.1", () => {
  console.log(`App: http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  console.log(`Console: http://${db.addresses.http}/console/`);
  console.log(`Workers: ${db.addresses.grpc}`);
});

// Requests in progress still need the database, so it closes last.
const stop = () => server.close(() => db.close());
process.once("SIGINT", stop).once("SIGTERM", stop);
