/** The types of `open(path, { listen })`. The implementation is server/open-listening.ts. */
import type { Database } from "../library/database-api.ts";

/** An address for each protocol that is served, as "host:port". */
export interface ListenAddresses {
  /** The address for the console, the HTTP API and the InfluxDB API. */
  readonly http?: string | undefined;
  /** The address for connect() and other gRPC clients. */
  readonly grpc?: string | undefined;
  /** The address for Redis clients. */
  readonly resp?: string | undefined;
  /** The address for MongoDB drivers. */
  readonly mongo?: string | undefined;
}

/** The listeners of an embedded database. ":port" means loopback, and port 0 picks a free port. */
export interface ListenOptions extends ListenAddresses {
  /** The password of the user "default", for network clients. */
  readonly password?: string | undefined;
  /** Allows omitting the password on non-loopback addresses, or for a database that had one. */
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
