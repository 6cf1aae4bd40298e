/**
 * Geometry on the sphere. Points are vectors of length 1; lines between them are arcs of great
 * circles, as in MongoDB, so an edge between two places of one latitude bends towards the pole.
 */

export interface Point3 {
  readonly x: number;
  readonly y: number;
  readonly z: number;
}

/** The radius of the earth that MongoDB uses. */
export const EARTH_RADIUS_METERS = 6_378_100;

export const RADIANS_PER_DEGREE = Math.PI / 180;

/**
 * The angle in radians below which two points count as equal. It is less than a millimetre on the
 * earth.
 */
export const ANGLE_EPSILON = 1e-10;

export function pointFromLngLat(longitude: number, latitude: number): Point3 {
  const lng = longitude * RADIANS_PER_DEGREE;
  const lat = latitude * RADIANS_PER_DEGREE;
  const radius = Math.cos(lat);
  return { x: radius * Math.cos(lng), y: radius * Math.sin(lng), z: Math.sin(lat) };
}

export function dot(a: Point3, b: Point3): number {
  return a.x * b.x + a.y * b.y + a.z * b.z;
}

export function cross(a: Point3, b: Point3): Point3 {
  return { x: a.y * b.z - a.z * b.y, y: a.z * b.x - a.x * b.z, z: a.x * b.y - a.y * b.x };
}

export function vectorLength(a: Point3): number {
  return Math.sqrt(dot(a, a));
}

export function unitVector(a: Point3): Point3 {
  const size = vectorLength(a);
  return { x: a.x / size, y: a.y / size, z: a.z / size };
}

/** Returns the angle between two points in radians. */
export function angleBetween(a: Point3, b: Point3): number {
  return Math.atan2(vectorLength(cross(a, b)), dot(a, b));
}

export function areSamePoint(a: Point3, b: Point3): boolean {
  return angleBetween(a, b) < ANGLE_EPSILON;
}

export interface Arc {
  readonly from: Point3;
  readonly to: Point3;
}

/**
 * Returns the cross product of an arc's endpoints, computed in a way that stays precise for short
 * arcs.
 */
export function arcNormalVector({ from, to }: Arc): Point3 {
  return cross(from, { x: to.x - from.x, y: to.y - from.y, z: to.z - from.z });
}

/** Returns the angle, in radians, from a point to the nearest point of an arc. */
export function angularDistanceToArc(point: Point3, arc: Arc): number {
  const { from, to } = arc;
  const normal = arcNormalVector(arc);
  const size = vectorLength(normal);
  if (size > 0) {
    // The point is alongside the arc if it lies between the perpendicular planes through the two
    // endpoints.
    const isBeside = dot(cross(normal, from), point) >= 0 && dot(cross(to, normal), point) >= 0;
    if (isBeside) return Math.abs(Math.asin(Math.min(1, Math.max(-1, dot(normal, point) / size))));
  }
  return Math.min(angleBetween(point, from), angleBetween(point, to));
}

export function isOnArc(point: Point3, arc: Arc): boolean {
  return angularDistanceToArc(point, arc) < ANGLE_EPSILON;
}

/**
 * Returns whether two arcs cross. An endpoint exactly on the other arc is treated as lying on the
 * side to which that arc's normal points.
 */
export function arcsCross(a: Arc, b: Arc): boolean {
  const planeOfA = arcNormalVector(a);
  const planeOfB = arcNormalVector(b);
  const fromSide = dot(planeOfA, b.from) >= 0;
  const toSide = dot(planeOfA, b.to) >= 0;
  if (fromSide === toSide) return false;
  const startSide = dot(planeOfB, a.from) >= 0;
  const endSide = dot(planeOfB, a.to) >= 0;
  if (startSide === endSide) return false;
  // The great circles meet at two opposite points: both arcs must go through the same one.
  return fromSide !== startSide;
}

/** Whether arcs cross, other than at their ends. */
export function arcsCrossStrictly(a: Arc, b: Arc): boolean {
  if (!arcsCross(a, b)) return false;
  const isEndOn = (one: Arc, other: Arc) => isOnArc(one.from, other) || isOnArc(one.to, other);
  return !isEndOn(a, b) && !isEndOn(b, a);
}

/** Whether two arcs have a point in common. */
export function arcsTouch(a: Arc, b: Arc): boolean {
  if (arcsCross(a, b)) return true;
  return isOnArc(a.from, b) || isOnArc(a.to, b) || isOnArc(b.from, a) || isOnArc(b.to, a);
}

export function arcsBetweenPoints(points: readonly Point3[]): readonly Arc[] {
  return points.slice(1).map((to, at) => ({ from: points[at] as Point3, to }));
}
