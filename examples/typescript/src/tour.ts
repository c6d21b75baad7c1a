// SPDX-License-Identifier: Apache-2.0
// Creates a disk, takes a snapshot, clones it and deletes the snapshot, while it follows the events.
// See docs/guide/network-api.md.
import { randomUUID } from "node:crypto";
import { EventSourceParserStream } from "eventsource-parser/stream";
import createClient from "openapi-fetch";
import type { components, paths } from "./varve.js";

type Problem = components["schemas"]["Problem"];
type AuditRecord = components["schemas"]["AuditRecord"];

const pool = process.argv[2] ?? "main";
const api = createClient<paths>({
  baseUrl: `${process.env.VARVE_SERVER}/api/v1`,
  headers: { Authorization: `Bearer ${process.env.VARVE_TOKEN}` },
});

/** Returns the result of a request, or throws its problem. */
async function result<T>(request: Promise<{ data?: T; error?: Problem }>): Promise<T> {
  const { data, error } = await request;
  if (data === undefined) {
    throw new Error(`${error?.code}: ${error?.detail}`);
  }
  return data;
}

// The stream starts now, and buffers the events of the requests below.
const stream = await result(api.GET("/events", { params: { query: { pool } }, parseAs: "stream" }));
if (stream === null) {
  throw new Error("the event stream has no body");
}
// Node.js cancels a body that has no reader when its response is garbage collected.
const events = stream.pipeThrough(new TextDecoderStream()).pipeThrough(new EventSourceParserStream());

const disk = await result(
  api.POST("/pools/{pool}/disks", {
    params: { path: { pool }, header: { "Idempotency-Key": randomUUID() } },
    body: { name: "tour", size: "1G" },
  }),
);
console.log(`created ${disk.name}, ${disk.size} bytes`);

const snapshot = await result(
  api.POST("/pools/{pool}/disks/{disk}/snapshots", {
    params: { path: { pool, disk: disk.name } },
    body: { name: "clean" },
  }),
);
console.log(`took the ${snapshot.kind} snapshot ${snapshot.name}`);

const { clones } = await result(
  api.POST("/pools/{pool}/disks/{disk}/snapshots/{snapshot}/clones", {
    params: { path: { pool, disk: disk.name, snapshot: snapshot.name } },
    body: { name: "copy", count: 2 },
  }),
);
console.log(`made ${clones.length} clones`);

const selection = { snapshots: [`${snapshot.disk}@${snapshot.name}`] };
const preview = await result(api.POST("/snapshot-deletion-previews", { body: selection }));
console.log(`deleting ${preview.snapshots.join(", ")} would free ${preview.freedBytes} bytes`);

const deleted = await result(api.POST("/snapshot-deletions", { body: selection }));
console.log(`deleted it and freed ${deleted.freedBytes} bytes`);

for await (const { event, data } of events) {
  if (event !== undefined) {
    throw new Error(`${event}: ${data}`);
  }
  const record: AuditRecord = JSON.parse(data);
  if (record.outcome === "succeeded") {
    console.log(`event: ${record.actor} ${record.operation} ${record.subject}`.trimEnd());
    if (record.operation === "deleteSnapshots") {
      break;
    }
  }
}
