/**
 * Forwards line protocol writes from the process that received them to the meta shard, which has
 * the databases and checks permissions. A large body stays in the receiving process if it can be
 * parsed there.
 */
import { CronosError } from "../../base/errors.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { SeriesAccessControl, SeriesCaller } from "../../engine/operations/series-access.ts";
import type { UserStore } from "../../engine/auth/user-store.ts";
import type {
  SeriesWriteService,
  LineWriteRequest,
} from "../../engine/series/results/write-service.ts";
import { OFFLOADED_BODY_BYTES_MIN } from "./line-protocol-distributor.ts";
import type { LineProtocolDistributor } from "./line-protocol-distributor.ts";

export interface PointWriteAuthDependencies {
  readonly users: UserStore;
  readonly access: SeriesAccessControl;
}

/** The client of a write. The receiving process has already checked its password. */
export interface PointWriteCaller {
  readonly caller: SeriesCaller;
  readonly client: string;
}

interface Sender {
  /** The user's name, or undefined for the unauthenticated caller "nobody". */
  readonly user: string | undefined;
  readonly client: string;
}

interface Written {
  /** The error message of a partial write, if any. See WriteReport. */
  readonly message: string | undefined;
}

interface Calls {
  write(sender: Sender, request: LineWriteRequest): Written;
  /**
   * Requests a write without sending its lines, which the sender keeps under `heldId` to parse them
   * itself. Returns undefined if nothing was stored and the sender must send the lines.
   */
  offer(sender: Sender, request: LineWriteRequest, heldId: number): Written | undefined;
}

interface PointWriteForwarderDependencies {
  readonly links: ShardLinkManager;
  readonly writes: SeriesWriteService;
  readonly direct: LineProtocolDistributor;
  readonly rights: PointWriteAuthDependencies;
}

const noLines = new Uint8Array(0);

export class PointWriteForwarder {
  readonly #deps: PointWriteForwarderDependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #running = new Set<Promise<unknown>>();

  constructor(deps: PointWriteForwarderDependencies) {
    const { links, writes, direct } = deps;
    this.#deps = deps;
    this.#service = links.offer<Calls>("passed writes", {
      write: async (_from, sender, request) => {
        this.#authorize(sender, request);
        return { message: (await writes.write(request)).message };
      },
      offer: async (...[process, sender, request, id]) => {
        const caller = this.#authorize(sender, request);
        if (caller === "nobody" || caller.pattern !== undefined) return undefined;
        const report = await writes.writeRemoteBody(request, (to) =>
          direct.writeHeld(to, { process, id }),
        );
        return report && { message: report.message };
      },
    });
  }

  /** Works like SeriesWriteService.write(), for users without an API key or limits. */
  async write(request: LineWriteRequest, { caller, client }: PointWriteCaller): Promise<Written> {
    const { links } = this.#deps;
    const sender = { user: caller === "nobody" ? undefined : caller.account?.name, client };
    await links.whenUp(META_SHARD);
    const written = this.#write(sender, request);
    this.#running.add(written);
    return written.finally(() => this.#running.delete(written));
  }

  /** Resolves when the writes that are now in flight have finished. */
  done(): Promise<unknown> {
    return Promise.allSettled(this.#running);
  }

  async #write(sender: Sender, request: LineWriteRequest): Promise<Written> {
    const offer = (id: number) => {
      return this.#service.call(META_SHARD, "offer", sender, { ...request, lines: noLines }, id);
    };
    const isLarge = request.lines.length >= OFFLOADED_BODY_BYTES_MIN;
    const written = isLarge ? await this.#deps.direct.holding(request.lines, offer) : undefined;
    return written ?? this.#service.call(META_SHARD, "write", sender, request);
  }

  #authorize({ user, client }: Sender, { database, lines }: LineWriteRequest): SeriesCaller {
    const { users, access } = this.#deps.rights;
    const account = user === undefined ? undefined : users.find(user);
    const caller = user === undefined ? "nobody" : account && access.principalOf(account);
    if (caller === undefined) throw new CronosError("UNAUTHENTICATED", "authorization failed");
    access.authorizeWrite(caller, { database, lines, client });
    return caller;
  }
}
