/** Declares the listeners' addresses, options, passwords and TLS. declaration.ts includes them. */
import * as z from "zod";
import { consoleModes } from "../../protocols/http/console/web-settings.ts";
import { parseAllowedHosts } from "./allowed-hosts.ts";
import { parseListenAddress } from "./listen-address.ts";
import { parseOrigins } from "./origins.ts";
import { parsePathPrefix } from "./path-prefix.ts";
import {
  booleanValidator,
  enumValidator,
  validatorFromParser,
  pathValidator,
} from "./setting-checks.ts";
import { mongoIsolationLevels } from "../../protocols/mongo/sessions/isolation.ts";
import type { SettingDeclaration } from "./setting.ts";

const address = validatorFromParser(parseListenAddress, "host:port, :port (loopback) or off");
/** The default address of MongoDB's clients. */
const mongoAddress = "127.0.0.1:27017";
function orMongoAddress(value: unknown): unknown {
  return value === true || value === "" ? mongoAddress : value;
}

export const listenerSettings = {
  "grpc-addr": {
    form: "address",
    default: "127.0.0.1:9000",
    help: "Address of the gRPC interface",
    check: address,
  },
  "http-addr": {
    form: "address",
    default: "127.0.0.1:8080",
    help: "Address of the HTTP interface",
    check: address,
  },
  "http-cors-origin": {
    form: "origins",
    default: "off",
    help: "Origins of the web pages that may use the HTTP interface from other sites",
    check: validatorFromParser(
      parseOrigins,
      "origins such as https://a.example, separated by commas, * or off",
    ),
    reload: "yes",
  },
  "http-hosts": {
    form: "hosts",
    default: "off",
    help: "Host names besides localhost that HTTP accepts without a password: a.lan, *.b.lan",
    check: validatorFromParser(
      parseAllowedHosts,
      "hosts such as a.lan or *.b.lan, with commas, * or off",
    ),
    reload: "yes",
  },
  "http-prefix": {
    form: "path",
    default: "off",
    help: "Path prefix used by a reverse proxy, such as /ops/db; paths also work without it",
    check: validatorFromParser(
      parsePathPrefix,
      "off, or a path such as /ops/db, not under a built-in path",
    ),
  },
  console: {
    form: "mode",
    default: "on",
    help: "The web console at /console/: on, read-only (its pages can change nothing) or off",
    check: enumValidator(consoleModes),
    reload: "yes",
  },
  "resp-addr": {
    form: "address",
    default: "127.0.0.1:5484",
    help: "Address of the RESP interface (the protocol of Redis)",
    check: address,
  },
  "resp-documents": {
    form: "form",
    default: "bson",
    help: "Default format of documents in RESP replies: bson, or json with hex ids",
    check: enumValidator(["bson", "json"]),
    reload: "yes",
  },
  "mongo-addr": {
    form: "address",
    default: "off",
    help: `Address for MongoDB's clients; without a value ${mongoAddress}`,
    check: z.preprocess(orMongoAddress, address),
    unnamed: mongoAddress,
  },
  "mongo-public-address": {
    form: "host:port",
    default: "auto",
    help: "Address advertised to MongoDB clients; auto: the one that they connected to",
    check: z.string().regex(/^(?:auto|(?:\[[0-9a-f:.]+\]|[^:[\]\s,]+):\d{1,5})$/i, {
      error: "host:port or auto",
    }),
  },
  "mongo-replica-set": {
    form: "name",
    default: "rs0",
    help: "Name of the replica set that MongoDB clients see; the same on all nodes",
    check: z.string().regex(/^[\w.-]{1,100}$/, {
      error: "1 to 100 letters, digits, dots, hyphens and underscores",
    }),
  },
  "mongo-isolation": {
    form: "level",
    default: "serializable",
    help:
      "Isolation of transactions on MongoDB's port: serializable, or snapshot, where only writes " +
      "conflict and other writers wait, as in MongoDB",
    check: enumValidator(mongoIsolationLevels),
  },
  "mongo-fail-points": {
    form: "",
    default: "false",
    help: "Allow configureFailPoint, for the test suites of MongoDB's drivers",
    check: booleanValidator,
  },
  requirepass: {
    form: "password",
    default: "",
    help: "Password of the user default; safer as CRONOS_REQUIREPASS than as a flag",
    check: z.string({ error: "a text" }),
    isSecret: true,
    reload: "if on",
  },
  "auth-enabled": {
    form: "",
    default: "false",
    help: "Require a user of CREATE USER or an API key for time series over HTTP, as in InfluxDB",
    check: booleanValidator,
  },
  "tls-cert": {
    form: "file",
    default: "off",
    help:
      "Certificate (PEM); HTTP and gRPC then accept TLS and plain text, all others only TLS; " +
      "needs tls-key",
    check: pathValidator,
    reload: "if on",
  },
  "tls-key": {
    form: "file",
    default: "off",
    help: "Private key (PEM) that belongs to tls-cert",
    check: pathValidator,
    reload: "if on",
  },
  "tls-ca": {
    form: "file",
    default: "off",
    help: "CA certificates (PEM); clients that use TLS then need a certificate signed by one",
    check: pathValidator,
    reload: "if on",
  },
  "tls-only": {
    form: "",
    default: "false",
    help: "HTTP and gRPC also accept only TLS; needs tls-cert",
    check: booleanValidator,
  },
  "udp-addr": {
    form: "address",
    default: "off",
    help: "Address for line protocol over UDP",
    check: address,
  },
  "udp-database": {
    form: "name",
    default: "udp",
    help: "Database for points over UDP; they are dropped while it does not exist",
    check: pathValidator,
    reload: "yes",
  },
  "udp-precision": {
    form: "unit",
    default: "n",
    help: "Unit of timestamps over UDP: n, u, ms, s, m or h",
    check: z.enum(["n", "u", "ms", "s", "m", "h"], { error: "n, u, ms, s, m or h" }),
    reload: "yes",
  },
  "admin-addr": {
    form: "address",
    default: "off",
    help: "Address of RESP for operators: KR.ADMIN, INFO, CONFIG, ACL and others, no data",
    check: address,
  },
} as const satisfies Record<string, SettingDeclaration>;
