/** Compares the replies to random geo commands with those of redis-server. */
import { test } from "node:test";
import { seeds } from "../support/torture.ts";
import { expectSameReplies } from "./same-replies.ts";

const longitudes = ["13.361389", "13.4", "15.087269", "2.19", "-179.99", "179.9", "-74", "0"];
const latitudes = ["38.115556", "38.2", "37.502669", "41.43", "-84.9", "70.1", "40.7", "0.01"];
const members = [..."abcdefghijkl"];

function placeOf(member: string, at: number): string {
  return `${longitudes[at % 8]} ${latitudes[(at + Math.floor(at / 8)) % 8]} ${member}`;
}

const choices = {
  key: ["g", "g", "g", "g", "g", "none", "text"],
  lon: [...longitudes, ...longitudes, "180.1", "x"],
  lat: [...latitudes, ...latitudes, "86"],
  member: members,
  // Members never share a position, because Redis sorts equal distances in no fixed order.
  place: members.flatMap((member, at) => [0, 1].map((move) => placeOf(member, at + move * 12))),
  size: ["0", "12", "200", "200", "1500", "9000", "30000", "-1", "x"],
  unit: ["km", "km", "KM", "m", "mi", "ft", "yd"],
  n: ["1", "2", "3", "0"],
};

const words = Object.fromEntries(
  Object.entries(choices).map(([name, all]) => [name, all.join("|")]),
);

const details = "[WITHDIST] [WITHCOORD] [WITHHASH] [ASC|DESC] [COUNT,n] [ANY]";
const commands = [
  "GEOADD g|g|g|text [NX|XX] [CH|XX] place [place]",
  "GEOADD other lon lat member [lon]",
  "GEOPOS|GEOHASH key [member] [member]",
  "GEODIST key member member [unit] [unit]",
  `GEOSEARCH key FROMLONLAT lon lat BYRADIUS size unit ${details}`,
  `GEOSEARCH key FROMMEMBER member BYBOX size size unit ${details}`,
  "GEOSEARCH key ASC ASC ASC ASC ASC [FROMMEMBER,member] [FROMLONLAT,lon,lat] [BYRADIUS,size,unit]",
  `GEORADIUS|GEORADIUS_RO key lon lat size unit ${details}`,
  `GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO key member size unit ${details}`,
  "GEORADIUS|GEORADIUS_RO key lon lat size unit [WITHHASH] STORE out",
  "GEORADIUSBYMEMBER key member size unit [COUNT,n] STOREDIST distances",
  "GEOSEARCHSTORE out key FROMLONLAT lon lat BYBOX size size unit [COUNT,n] [WITHDIST]",
  "GEOSEARCHSTORE distances key FROMMEMBER member BYRADIUS size unit STOREDIST",
  "ZRANGE g|out 0 -1 WITHSCORES",
  "ZCOUNT distances -inf size",
];

const setup = [
  "SET text 1",
  ...members.slice(2).map((member, at) => `GEOADD g ${placeOf(member, at + 2)}`),
];

for (const seed of seeds(1, 1)) {
  test(`replies to geo commands match redis-server, seed ${seed}`, (t) => {
    return expectSameReplies(t, { seed, setup, words, commands });
  });
}
