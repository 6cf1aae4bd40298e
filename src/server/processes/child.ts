/** The supervisor's handle on the process of one shard. */
import { fork } from "node:child_process";
import type { ChildProcess, StdioOptions } from "node:child_process";
import type { Socket } from "node:net";
import { CronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { memoryBudgetBytes } from "../../engine/common/memory-budget.ts";
import { shardEnvironmentVariable } from "./messages.ts";
import type { SupervisorCommand, ShardToSupervisorMessage, ShardStartMessage } from "./messages.ts";

type Kind = ShardToSupervisorMessage["kind"];
type MessageOf<Wanted extends Kind> = Extract<ShardToSupervisorMessage, { readonly kind: Wanted }>;

/** The number of missed pings after which a process gets no new clients. */
export const UNRESPONSIVE_AFTER_PINGS = 2;

const SCARCE_MEMORY_BYTES = 320 * 1024 * 1024;

export class ShardChildProcess {
  /** Resolves with the reason when the process has exited. */
  readonly ended: Promise<CronosError>;
  /** The number of pings sent since the process's last message. See watch-children.ts. */
  unanswered = 0;
  readonly #process: ChildProcess;
  /** The latest received message of each kind. */
  readonly #lastMessages = new Map<Kind, ShardToSupervisorMessage>();
  #hasEnded = false;

  /** Forks this program with the same arguments, as the process of a shard. */
  constructor(
    start: ShardStartMessage,
    onMessage: (message: ShardToSupervisorMessage, socket?: Socket) => void,
  ) {
    const [, program = "", ...args] = process.argv;
    const env = {
      ...allocatorSettings(start),
      ...process.env,
      [shardEnvironmentVariable]: String(start.place.shard),
    };
    const stdio: StdioOptions = ["ignore", "ignore", "inherit", "ipc"];
    const child = fork(program, args, { env, stdio, serialization: "advanced" });
    // Ref the IPC channel again, because Node unrefs it once a socket has been sent. If the last
    // child's exit is seen before the end of its channel, the supervisor would exit with status 13
    // while it waits for "close".
    child.channel?.ref();
    child.send(start, () => {});
    this.#process = child;
    child.on("message", (message: ShardToSupervisorMessage, socket?: Socket) => {
      this.#lastMessages.set(message.kind, message);
      // A busy process is not killed, but gets no new clients either.
      this.unanswered = message.kind === "busy" ? UNRESPONSIVE_AFTER_PINGS : 0;
      onMessage(message, socket);
    });
    this.ended = new Promise((resolve) => {
      const end = (how: string): void => {
        this.#hasEnded = true;
        const { code = "INTERNAL", message } = this.lastMessage("failed") ?? {};
        const text = message ?? `The process of shard ${start.place.shard} has ended: ${how}`;
        resolve(new CronosError(code as ErrorCode, text));
      };
      child.on("error", ({ message }) => child.pid === undefined && end(message));
      child.once("close", (code, signal) => end(signal ?? `status ${code}`));
    });
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  get isReady(): boolean {
    return !this.#hasEnded && this.#lastMessages.has("ready");
  }

  /** Whether the process has closed its shard and exited cleanly. */
  get hasClosed(): boolean {
    return this.#process.exitCode === 0;
  }

  lastMessage<Wanted extends Kind>(kind: Wanted): MessageOf<Wanted> | undefined {
    return this.#lastMessages.get(kind) as MessageOf<Wanted> | undefined;
  }

  /** Resolves with the latest or next matching message. Rejects if the process exits first. */
  waitForMessage<Wanted extends Kind>(
    kind: Wanted,
    isMeant = (_message: MessageOf<Wanted>): boolean => true,
  ): Promise<MessageOf<Wanted>> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const message = this.lastMessage(kind);
        if (message === undefined || !isMeant(message)) this.#process.once("message", check);
        else resolve(message);
      };
      check();
      void this.ended.then(reject);
    });
  }

  /**
   * Sends a command to the process. A socket that is passed also stays open here (see
   * ClientConnectionDistributor).
   */
  order(order: SupervisorCommand, socket?: Socket): void {
    this.#process.send(order, socket, { keepOpen: true }, () => {});
  }

  ping(): void {
    this.unanswered++;
    this.order("ping");
  }

  kill(): void {
    this.#process.kill("SIGKILL");
  }
}

/**
 * Makes glibc return large buffers to the system if memory is scarce. That costs page faults, but
 * a process would otherwise keep about 70 MB more after large requests.
 */
function allocatorSettings({ values, place }: ShardStartMessage): NodeJS.ProcessEnv {
  const budget = memoryBudgetBytes({ memoryBytes: values.memory }, place.processCount);
  return budget < SCARCE_MEMORY_BYTES ? { MALLOC_MMAP_THRESHOLD_: String(512 * 1024) } : {};
}
