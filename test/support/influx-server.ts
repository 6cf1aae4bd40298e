/** Serves the InfluxDB routes from an in-memory shard that has a database named "db". */
import assert from "node:assert/strict";
import type { FastifyInstance } from "fastify";
import fastify from "fastify";
import type { SeriesAccessControl } from "../../src/engine/operations/series-access.ts";
import type { UserStore } from "../../src/engine/auth/user-store.ts";
import { influxQueryRoutes } from "../../src/protocols/http/influx/query-routes.ts";
import { ClientRequestCounter } from "../../src/protocols/http/influx/client-request-counter.ts";
import { serveInflux } from "../../src/protocols/http/influx/serve-influx.ts";
import { influxWriteRoutes } from "../../src/protocols/http/influx/write-routes.ts";
import type { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { openQueryFixture } from "./query-fixture.ts";
import type { DroppedSamples } from "../../src/protocols/http/influx/dropped-samples.ts";

export async function influxServer(limits: Parameters<typeof openQueryFixture>[2] = {}): Promise<{
  readonly server: FastifyInstance;
  readonly access: SeriesAccessControl;
  readonly users: UserStore;
  readonly clock: SimulatedClock;
  readonly dropped: readonly DroppedSamples[];
  post(url: string, body: string | Buffer, headers?: Record<string, string>): Promise<string>;
}> {
  const { writes, queries, access, users, clock } = await openQueryFixture("", undefined, limits);
  const server = fastify();
  const dropped: DroppedSamples[] = [];
  const onDropped = (samples: DroppedSamples): void => void dropped.push(samples);
  serveInflux(server, {
    routes: [...influxWriteRoutes, ...influxQueryRoutes],
    backend: { writes, queries, access, requests: new ClientRequestCounter(clock), onDropped },
    onFault: (fault) => assert.fail(fault),
  });
  const post = async (url: string, body: string | Buffer, headers = {}): Promise<string> => {
    const { statusCode, body: text } = await server.inject({ method: "POST", url, body, headers });
    return `${statusCode} ${text}`;
  };
  return { server, access, users, clock, post, dropped };
}
