/**
 * The rules that MongoDB has for well-formed GeoJSON in queries and in 2dsphere indexes: no empty
 * or nested collections, no ring that crosses or touches itself, and holes inside their shell.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { showValue } from "../../show-value.ts";
import { ArcTree } from "./arc-tree.ts";
import { parseGeometry, refuse } from "./geometry.ts";
import type { Polygon } from "./geometry.ts";
import { doPass } from "./relations.ts";
import { isInRing, isOnRing } from "./ring.ts";
import type { Ring } from "./ring.ts";
import type { Point3 } from "./sphere.ts";

/** Holes are compared in pairs; beyond this number, nested ones are not looked for. */
const COMPARED_HOLES_MAX = 100;

/** `shape` is a geo operator with its argument. */
export function checkQueryGeometry(shape: BsonDocument): void {
  const [argument] = shape.values();
  const geometry = isDocument(argument) ? argument.get("$geometry") : undefined;
  if (isDocument(geometry)) checkGeometry(geometry);
}

/** Throws an mqlError for GeoJSON that is not valid. */
export function checkGeometry(value: BsonDocument): void {
  const { polygons } = parseGeometry(value);
  const fault = faultOfParts(value) ?? polygons.map(faultOfPolygon).find(Boolean);
  if (fault !== undefined) throw refuse(`${fault}: ${showValue(value)}`);
}

function faultOfParts(value: BsonDocument): string | undefined {
  const type = String(value.get("type"));
  const name = type === "GeometryCollection" ? "geometries" : "coordinates";
  const parts = value.get(name);
  if (!isArray(parts) || parts.length === 0) return `${type} ${name} must have at least 1 element`;
  if (name === "coordinates") return undefined;
  const members = parts.filter(isDocument);
  const isNested = members.some((each) => each.get("type") === type);
  if (isNested) return "GeometryCollections cannot be nested";
  return members.map(faultOfParts).find(Boolean);
}

function faultOfPolygon({ shell, holes }: Polygon): string | undefined {
  const fault = [shell, ...holes].map(faultOfRing).find(Boolean);
  if (fault !== undefined || holes.length === 0) return fault;
  const corners = new Set(verticesOf(shell));
  for (const [at, hole] of holes.entries()) {
    const [first] = hole.points.filter((point) => !isOnRing(point, shell));
    if (verticesOf(hole).filter((vertex) => corners.has(vertex)).length > 1) {
      return `Loop ${at + 1} shares more than one vertex with its parent loop 0`;
    }
    if ((first !== undefined && !isInRing(first, shell)) || doCross(hole.edges, shell.edges)) {
      return "Secondary loops not contained by first exterior loop - secondary loops must be holes";
    }
  }
  const edges = new ArcTree(holes.flatMap((hole) => hole.edges.arcs));
  if (doCross(edges, edges)) return "Polygon isn't valid: interior loops cross";
  const compared = holes.slice(0, COMPARED_HOLES_MAX);
  const isNested = compared.some((a) => compared.some((b) => a !== b && beginsIn(a, b)));
  return isNested ? "Polygon interior loops cannot be nested" : undefined;
}

function faultOfRing(ring: Ring): string | undefined {
  const vertices = verticesOf(ring);
  if (new Set(vertices).size < vertices.length) return "Loop is not valid: duplicate vertices";
  return doCross(ring.edges, ring.edges) ? "Loop is not valid: edges cross" : undefined;
}

/** Without those that repeat the one before, and without the first, which is also the last. */
function verticesOf({ points }: Ring): readonly string[] {
  const all = points.map(({ x, y, z }) => `${x} ${y} ${z}`);
  return all.filter((vertex, at) => at > 0 && vertex !== all[at - 1]);
}

function doCross(a: ArcTree, b: ArcTree): boolean {
  return a.arcs.some((arc) => b.some(arc, (other) => doPass(arc, other)));
}

function beginsIn(inner: Ring, outer: Ring): boolean {
  const start = inner.points[0] as Point3;
  return isInRing(start, outer) && !isOnRing(start, outer);
}
