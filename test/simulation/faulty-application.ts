/**
 * Runs an application while its workers and the server are killed and the disk fails. Clients retry
 * each request until it is confirmed. A killed worker's code keeps running, as after a pause.
 */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Database, EventWorker } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import type { SeededRandom } from "../../src/ports/seeded-random.ts";
import { EngineFixture, waitForIdle } from "../support/engine-fixture.ts";

const FAULTY_ROUNDS = 120;
const ROUNDS_MAX = 600;

export interface Application {
  /** The requests of each client. */
  readonly plans: Request[][];
  startWorkers(db: Database): EventWorker[];
  /** Does what an operator might do in a round with faults. It is not awaited. */
  disturb?(db: Database, fixture: EngineFixture): Promise<unknown>;
  /** Called when the faults end, before one of the worker processes restarts. */
  calmDown?(fixture: EngineFixture): Promise<unknown>;
  check(db: Database, fixture: EngineFixture): Promise<void>;
}

function abandon(workers: readonly EventWorker[]): void {
  for (const worker of workers) worker.close({ timeoutMs: 0 }).catch(() => {});
}

export type Request = (db: Database) => Promise<unknown>;

/** A client that sends its requests sequentially. */
class Client {
  readonly requests: Request[];
  lastError: unknown;
  #waitsFor: Database | undefined;

  constructor(requests: Request[]) {
    this.requests = requests;
  }

  step(db: Database): void {
    const [request] = this.requests;
    if (request === undefined || this.#waitsFor === db) return;
    this.#waitsFor = db;
    const end = (error?: unknown): void => {
      if (this.#waitsFor !== db) return;
      this.#waitsFor = undefined;
      this.lastError = error;
      if (error === undefined) this.requests.shift();
    };
    request(db).then(() => end(), end);
  }
}

export async function simulate(
  t: TestContext,
  random: SeededRandom,
  app: Application,
): Promise<void> {
  const fixture = await EngineFixture.start(t);
  const clients = app.plans.map((requests) => new Client(requests));
  let db = createLibraryDatabase(fixture.engine);
  const started: EventWorker[] = [];
  // The workers of a killed server would retry their set-up for ever, and keep this process alive.
  t.after(() => abandon(started));
  const start = (): EventWorker[] => {
    const workers = app.startWorkers(db);
    started.push(...workers);
    return workers;
  };
  let processes = [start(), start()];
  const killServer = async (): Promise<void> => {
    await fixture.kill(random.below(2000));
    db = createLibraryDatabase(fixture.engine);
    processes = [start(), start()];
  };
  const killWorker = (): void => {
    abandon(processes.shift() ?? []);
    processes.push(start());
  };
  const loseWrites = async (): Promise<void> => {
    fixture.log.hold();
    await waitForIdle(3);
    await killServer();
  };
  const faults = [killServer, loseWrites, killWorker, killWorker, () => fixture.failAppend()];

  for (let round = 0; clients.some(({ requests }) => requests.length > 0); round++) {
    const errors = clients.map(({ requests, lastError }) => `${requests.length}: ${lastError}`);
    assert.ok(round < ROUNDS_MAX, `Requests are left: ${errors.join(", ")}`);
    const isFaulty = round < FAULTY_ROUNDS;
    if (round === FAULTY_ROUNDS && app.calmDown !== undefined) {
      fixture.log.failNext(undefined);
      await killServer();
      await app.calmDown(fixture);
      killWorker();
    }
    await fixture.clock.advance(isFaulty ? random.below(1000) : 5000);
    for (const client of clients) if (random.below(isFaulty ? 10 : 1) === 0) client.step(db);
    if (isFaulty) app.disturb?.(db, fixture).catch(() => {});
    await waitForIdle(random.below(15));
    if (isFaulty) await faults[random.below(faults.length * 4)]?.();
  }
  fixture.log.failNext(undefined);
  // Allow time for a duplicate join or a repeated step to show up.
  await killServer();
  await fixture.advance(60_000);
  await app.check(db, fixture);
  await fixture.stop();
}
