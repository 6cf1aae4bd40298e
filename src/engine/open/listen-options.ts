/** The types of `open(path, { listen })`. The implementation is server/open-listening.ts. */
import type { Database } from "../library/database-api.ts";

/** An address for each protocol that is served, as "host:port". */
export interface ListenAddresses {
  /** The console, the HTTP API and the InfluxDB API. */
  readonly http?: string | undefined;
  /** For connect() and other gRPC clients. */
  readonly grpc?: string | undefined;
  /** For Redis clients. */
  readonly resp?: string | undefined;
  /** For MongoDB drivers. */
  readonly mongo?: string | undefined;
}

/** What an embedded database serves. ":port" means loopback, and port 0 picks a free port. */
export interface ListenOptions extends ListenAddresses {
  /** The password of the user "default", for network clients. */
  readonly password?: string | undefined;
  /** Without a password, allows addresses other than loopback, and a database that had one. */
  readonly insecure?: boolean | undefined;
}

/** A database that was opened with `listen`. */
export interface ListeningDatabase<Listen extends ListenOptions = ListenOptions> extends Database {
  /** The addresses of the listeners, with their actual ports. */
  readonly addresses: {
    readonly [Name in keyof Required<ListenAddresses>]: Listen extends Record<Name, string>
      ? string
      : string | undefined;
  };
}
