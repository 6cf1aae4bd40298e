/**
 * Implements streaming queries on time series: an InfluxQL SELECT that keeps pushing new rows
 * (docs/guides/continuous-queries.md).
 *
 *   SERIES.STREAM db select [TOKEN token]     replies with the stream's name, then sends pushes
 *   SERIES.UNSTREAM name
 *
 *   series         name · token · rows, a map: name, tags (a map), columns, values (arrays)
 *   series.gap     name · token
 *   series.warning name · text; sent first, if the query uses a name that does not exist
 *   series.ended   name · reason
 *
 * Times are integers in Unix nanoseconds. Read permissions come from InfluxQL's GRANT.
 */
import { iterateWhileAllowed } from "../../../engine/auth/while-allowed.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ClientSeriesStreamer } from "../client-series-streamer.ts";
import { ArgumentReader } from "../argument-reader.ts";
import { defineCommands } from "./arguments.ts";

export const seriesCommands = defineCommands(
  { group: "event", since: "0.1.0", flags: ["pubsub"] },
  {
    "SERIES.STREAM": {
      arity: -3,
      summary: "Runs a streaming query: rows are pushed as they are written",
      run: stream,
    },
    "SERIES.UNSTREAM": {
      arity: 2,
      summary: "Ends a streaming query",
      run: unstream,
    },
  },
);

function stream(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const words = new ArgumentReader(args);
  const database = words.text();
  const text = words.text();
  const token = words.options(["TOKEN"]).text("TOKEN");
  const { seriesAccess, seriesWork } = client.server.engine;
  if (seriesAccess === undefined || seriesWork === undefined) {
    throw new ReplyError("ERR this server has no time series");
  }
  const caller = seriesAccess.connectionPrincipal(client.account, client.remoteAddress);
  const statements = parseQuery(text);
  const scope = { database, client: client.remoteAddress };
  const check = (): void => seriesAccess.authorizeQuery(caller, statements, scope);
  check();
  const from = token === undefined ? {} : { token };
  const items = seriesWork.streams.open({ text, database, ...from });
  const onChange = (listener: () => void): (() => void) => seriesAccess.onChange(listener);
  const allowed = iterateWhileAllowed(items, { check, onChange });
  reply.text(ClientSeriesStreamer.of(client).start(allowed, items.warnings()));
}

function unstream(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  reply.integer(ClientSeriesStreamer.of(client).end(new ArgumentReader(args).text()) ? 1 : 0);
}
