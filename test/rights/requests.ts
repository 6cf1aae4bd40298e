/** Expands a row of the permission table into requests, named as in the product's own tables. */
import { parseQuery } from "../../src/influxql/parse.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import type { DataArgument, NamedRequest, PermissionRow } from "./operation.ts";
import { wordsOf } from "./words.ts";

export type ProtocolRequest =
  | {
      readonly kind: "RESP command";
      readonly name: string;
      readonly line: string;
      /** Whether the command leaves the connection's state unchanged. */
      readonly isPlain: boolean;
    }
  | {
      readonly kind: "HTTP route";
      readonly name: string;
      /** The method, path and query string. */
      readonly line: string;
      readonly body?: object | string | undefined;
    }
  | { readonly kind: "rpc"; readonly name: string; readonly message: object }
  | {
      readonly kind: "operation of DataService";
      readonly name: string;
      readonly values: readonly DataArgument[];
    }
  | {
      readonly kind: "InfluxQL statement";
      readonly name: string;
      readonly text: string;
      readonly over: "HTTP" | "gRPC";
    }
  | {
      readonly kind: "MongoDB command";
      readonly name: string;
      readonly command: object;
      /** The database to use, or undefined for the scope's namespace. */
      readonly database: string | undefined;
    };

/** The fields of a row that contain requests. */
export type RequestsByProtocol = Pick<
  PermissionRow,
  "resp" | "http" | "grpc" | "data" | "influxql" | "mongo"
>;

export function requestsOf(row: RequestsByProtocol): readonly ProtocolRequest[] {
  const { resp = [], http = [], grpc = [], data = [], influxql = [], mongo = [] } = row;
  return [
    ...resp.map((line) => {
      const name = commandOf(line);
      return { kind: "RESP command", name, line, isPlain: isPlain(name) } as const;
    }),
    ...http.map((each) => {
      const [line, body] = parts(each);
      return { kind: "HTTP route", name: routeOf(line), line, body } as const;
    }),
    ...grpc.map((each) => {
      const [name, message = {}] = parts(each);
      return { kind: "rpc", name, message } as const;
    }),
    ...data.map((each) => {
      const [name, ...values] = parts(each);
      return { kind: "operation of DataService", name, values } as const;
    }),
    ...influxql.flatMap((text) => {
      const name = parseQuery(text)
        .map(({ kind }) => kind)
        .join(", ");
      const statement = { kind: "InfluxQL statement", name, text } as const;
      return [{ ...statement, over: "HTTP" } as const, { ...statement, over: "gRPC" } as const];
    }),
    ...mongo.map((each) => {
      const isElsewhere = Array.isArray(each);
      const [database, command] = isElsewhere ? (each as [string, object]) : [undefined, each];
      const [name = ""] = Object.keys(command);
      return { kind: "MongoDB command", name, command, database } as const;
    }),
  ];
}

function parts<Content>(each: NamedRequest<Content>): readonly [string, ...Content[]] {
  return typeof each === "string" ? [each] : each;
}

/** Returns the command's name in upper case, including its subcommand if it has one. */
function commandOf(line: string): string {
  const [first = "", second] = wordsOf(line);
  const hasSecond = commandTable.find(Buffer.from(first))?.subcommands !== undefined;
  return (hasSecond && second !== undefined ? `${first} ${second}` : first).toUpperCase();
}

const plainGroups: ReadonlySet<string> = new Set(["string", "hash", "generic", "zmap", "server"]);

function isPlain(command: string): boolean {
  const [first = ""] = command.split(" ");
  return plainGroups.has(commandTable.find(Buffer.from(first))?.group ?? "");
}

/** Returns the route pattern by removing the query and fixed names: {db=spare} becomes {db}. */
function routeOf(line: string): string {
  return line.replace(/\?.*/, "").replaceAll(/=\w+\}/g, "}");
}
