/**
 * Runs random valid and invalid commands in MULTI, BEGIN and db.transact(), with caught errors, log
 * failures and kills. Commands and transactions must be atomic: after each transaction, the
 * database and its counts must match the model.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../../src/base/errors.ts";
import type { SyncTransactionWithoutJobs } from "../../src/engine/library/database-api.ts";
import { findKeyIntegrityFaults } from "../../src/models/keys/check-keys.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { EngineFixture } from "../support/engine-fixture.ts";
import { LocalRespClient } from "../support/local-resp-client.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import {
  copyNamespaceModel,
  emptyNamespaceModel,
  RandomCommands,
  CommandRejectedError,
} from "./transaction-model.ts";
import type { Command, NamespaceModel } from "./transaction-model.ts";

/** A small record limit, so that a few commands fill a transaction, which may use half of it. */
const RECORD_BYTES_MAX = 32 * 1024;
const VALUE_BYTES_MAX = 6 * 1024;
const COMMANDS_MAX = 12;
const spaces = ["global", "other"];
/** The time after which a failed log is usable again and expired keys have been removed. */
const RECOVERY_MS = 3000;

const tooLarge = /must write at most/;
/** The errors with which a commit is allowed to fail. */
const excusable = /NOT_COMMITTED|MISCONF|Disk is full|read-only/;
/** Commit errors that are allowed after a cancel or reschedule, which is resolved at COMMIT. */
const excusableAfterChange = /DUPLICATE|NOT_COMMITTED|MISCONF|Disk is full|read-only/;

class Run {
  readonly #fixture: EngineFixture;
  readonly #random: SeededRandom;
  readonly #commands: RandomCommands;
  readonly #model = new Map(spaces.map((name) => [name, emptyNamespaceModel()]));
  readonly #story: string[] = [];
  #client: LocalRespClient;

  constructor(fixture: EngineFixture, seed: number) {
    this.#fixture = fixture;
    this.#random = new SeededRandom(seed);
    this.#commands = new RandomCommands(this.#random, VALUE_BYTES_MAX);
    this.#client = new LocalRespClient(fixture.engine, fixture.clock);
  }

  /** Runs one random transaction and the faults that follow it. */
  async step(): Promise<void> {
    const name = spaces[this.#random.below(spaces.length)] as string;
    const commands = Array.from({ length: 1 + this.#random.below(COMMANDS_MAX) }, () => {
      return this.#commands.next();
    });
    const kinds = { multi: this.#multi, begin: this.#begin, transact: this.#transact };
    const kind = (["multi", "begin", "transact"] as const)[this.#random.below(3)] ?? "multi";
    const fails = this.#random.below(12) === 0;
    if (fails) this.#fixture.failAppend(new CronosError("DISK_FULL", "Disk is full"));
    this.#story.push(`${kind} in ${name}${fails ? ", disk full" : ""}`);
    try {
      await this.#client.call("NAMESPACE", "USE", name);
      const after = await kinds[kind].call(this, name, commands);
      if (after !== undefined) this.#model.set(name, after);
      if (fails) {
        // Clear the pending fault, in case the transaction wrote nothing.
        this.#fixture.log.failNext(undefined);
        await this.#fixture.advance(RECOVERY_MS);
      }
      await this.#between();
      for (const each of spaces) await this.#compare(each);
    } catch (error) {
      const story = this.#story.slice(-40).join("\n  ");
      throw new Error(`After\n  ${story}\n${String(error)}`, { cause: error });
    }
  }

  async #between(): Promise<void> {
    const choice = this.#random.below(10);
    if (choice > 2) return this.#fixture.advance(this.#random.below(300));
    if (choice === 0) await this.#fixture.restart();
    else await this.#fixture.kill();
    this.#story.push(choice === 0 ? "restart" : "kill");
    this.#client = new LocalRespClient(this.#fixture.engine, this.#fixture.clock);
  }

  async #multi(name: string, commands: readonly Command[]): Promise<NamespaceModel | undefined> {
    await this.#client.call("MULTI");
    for (const { words } of commands) assert.equal(await this.#client.call(...words), "QUEUED");
    const space = this.#copy(name);
    const answer = await this.#client.call("EXEC");
    if (answer === undefined || typeof answer === "string") {
      if (!tooLarge.test(String(answer))) assert.match(String(answer), excusable);
      return undefined;
    }
    assert.doesNotMatch(String(answer), tooLarge);
    for (const [at, command] of commands.entries()) this.#follow(space, command, answer[at]);
    return space;
  }

  async #begin(name: string, commands: readonly Command[]): Promise<NamespaceModel | undefined> {
    await this.#client.call("BEGIN");
    const space = this.#copy(name);
    const later: Command[] = [];
    for (const command of commands) {
      if (this.#random.below(5) === 0) await this.#fixture.advance(this.#random.below(500));
      const answer = await this.#client.call(...command.words);
      const isLater = answer === "QUEUED" || answer === "DUPLICATE";
      if (command.kind === "event" && isLater) later.push(command);
      else this.#follow(space, command, answer);
    }
    const isGivenUp = this.#random.below(6) === 0;
    const answer = await this.#client.call(isGivenUp ? "ROLLBACK" : "COMMIT");
    this.#story.push(`  ${isGivenUp ? "ROLLBACK" : "COMMIT"}: ${String(answer)}`);
    const isRight = later.every((command) => isDone(() => command.apply(space, this.#now)));
    if (isGivenUp) return undefined;
    if (answer === "OK" && isRight) return space;
    if (!isRight) assert.notEqual(answer, "OK");
    // Changing an event rewrites its block, whose size is only known at COMMIT.
    else if (later.length === 0 || !tooLarge.test(String(answer))) {
      const isChanged = later.some(({ words }) => words[0] !== "EVENT.PUBLISH");
      assert.match(String(answer), isChanged ? excusableAfterChange : excusable);
    }
    return undefined;
  }

  async #transact(name: string, commands: readonly Command[]): Promise<NamespaceModel | undefined> {
    const space = this.#copy(name);
    const givesUp = this.#random.below(6) === 0;
    const run = (tx: SyncTransactionWithoutJobs): void => {
      for (const command of commands) {
        if (command.call === undefined) continue;
        try {
          command.call(tx, name);
          this.#follow(space, command, "OK");
        } catch (error) {
          if (error instanceof assert.AssertionError) throw error;
          this.#follow(space, command, `-${String(error)}`);
        }
      }
      if (givesUp) throw new CommandRejectedError("Given up");
    };
    try {
      await this.#fixture.engine.transact(run);
      return space;
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      if (!(givesUp && error instanceof CommandRejectedError))
        assert.match(String(error), excusable);
      return undefined;
    }
  }

  /** Applies a command to the model, unless the database rejected it. */
  #follow(space: NamespaceModel, command: Command, answer: unknown): void {
    const words = command.words.map((word) => (word.length > 20 ? `<${word.length}>` : word));
    const isRefused = typeof answer === "string" && /^-[A-Z]/.test(answer);
    this.#story.push(`  ${words.join(" ")}: ${isRefused ? answer : "done"}`);
    if (isRefused && tooLarge.test(answer)) return;
    const isRight = isDone(() => command.apply(space, this.#now));
    assert.equal(!isRefused, isRight, `${words.join(" ")} answered ${String(answer)}`);
  }

  get #now(): number {
    return this.#fixture.now;
  }

  #copy(name: string): NamespaceModel {
    return copyNamespaceModel(this.#model.get(name) as NamespaceModel);
  }

  async #compare(name: string): Promise<void> {
    const { engine } = this.#fixture;
    const { keys, zmap, events } = this.#model.get(name) as NamespaceModel;
    for (const [key, { expiry }] of keys) if (expiry !== 0 && expiry <= this.#now) keys.delete(key);
    const db = engine.namespace(name);
    const found = new Map<string, unknown>();
    for await (const bytes of db.keys.scan()) {
      const key = String(bytes);
      const isHash = (await db.keys.type(key)) === "hash";
      const value = isHash ? await db.keys.hash.getAll(key) : String(await db.keys.get(key));
      found.set(key, typeof value === "string" ? value : new Map(value.map(textsOf)));
    }
    assert.deepEqual(found, new Map(Array.from(keys, ([key, { value }]) => [key, value])));
    await this.#client.call("NAMESPACE", "USE", name);
    assert.equal(await this.#client.call("DBSIZE"), String(keys.size));
    const entries = new Map<string, string>();
    for (const { key, value } of await db.zmap.range({})) {
      entries.set(String(key), value.toString("latin1"));
    }
    assert.deepEqual(entries, zmap);
    const { items } = await db.events.listPending({ topic: "t" }).catch(() => ({ items: [] }));
    assert.deepEqual(new Map(items.map(({ id, at }) => [id, at])), events);
    const faults = [...findKeyIntegrityFaults(engine.openSession().view())];
    assert.deepEqual(
      faults.map(({ problem }) => problem),
      [],
    );
  }
}

function isDone(run: () => void): boolean {
  try {
    run();
    return true;
  } catch (error) {
    if (error instanceof CommandRejectedError) return false;
    throw error;
  }
}

function textsOf({ field, value }: { field: Buffer; value: Buffer }): readonly [string, string] {
  return [String(field), String(value)];
}

test("transactions are atomic, and so is each command in them", async (t) => {
  for (const seed of seeds(6, 20)) {
    await reportSeedOnFailure(seed, async () => {
      const fixture = await EngineFixture.start(t, { recordBytesMax: RECORD_BYTES_MAX });
      await fixture.engine.namespaces.create("other");
      const run = new Run(fixture, seed);
      for (let step = 0; step < rounds(60, 600); step++) await run.step();
      await fixture.stop();
    });
  }
});
