/** A worker process. Start as many as you need. */
import { connect } from "cronosdb";
import { startWorkers } from "./app.ts";

const db = await connect(`127.0.0.1:${process.env.GRPC_PORT ?? 9000}`);
startWorkers(db);

// close() waits for the running handlers.
process.once("SIGINT", db.close).once("SIGTERM", db.close);
