/** Parses the filters of CLIENT LIST and CLIENT KILL, which are pairs of a keyword and a value. */
import type { Client } from "../clients.ts";
import { notAnIntegerError, ReplyError, syntaxError } from "./reply-error.ts";

export type ClientFilter = (client: Client) => boolean;

const types = ["normal", "master", "replica", "slave", "pubsub"];
const protocols = ["resp", "grpc", "http", "mongo"];

export function parseClientFilter(option: string, value: string): ClientFilter {
  switch (option.toLowerCase()) {
    case "id": {
      if (!/^[1-9]\d{0,14}$/.test(value)) {
        throw new ReplyError("ERR client-id should be greater than 0");
      }
      return ({ id }) => id === Number(value);
    }
    case "type":
      return typeFilter(value);
    case "user":
      return ({ userName }) => userName === value;
    case "addr":
      return ({ remoteAddress }) => remoteAddress === value;
    case "laddr":
      return ({ localAddress }) => localAddress === value;
    case "maxage": {
      if (!/^\d{1,15}$/.test(value)) throw notAnIntegerError();
      return ({ ageMs }) => ageMs >= Number(value) * 1_000;
    }
    case "protocol": {
      const protocol = value.toLowerCase();
      if (!protocols.includes(protocol)) throw new ReplyError(`ERR Unknown protocol '${value}'`);
      return (client) => client.protocol === protocol;
    }
    case "topic":
      return ({ consumes }) => [...consumes].some(({ topic }) => topic === value);
    case "group":
      return ({ consumes }) => [...consumes].some(({ group }) => group === value);
    default:
      throw syntaxError();
  }
}

function typeFilter(text: string): ClientFilter {
  const type = text.toLowerCase();
  if (!types.includes(type)) throw new ReplyError(`ERR Unknown client type '${text}'`);
  return ({ isSubscribed }) => type === (isSubscribed ? "pubsub" : "normal");
}
