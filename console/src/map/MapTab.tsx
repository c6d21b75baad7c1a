// SPDX-License-Identifier: Apache-2.0
import "./map.css";
import { Button, Group, Slider, Stack } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Fragment, useState } from "react";
import { diskPath } from "../api/address";
import { api, result, type Schemas } from "../api/client";
import { command } from "../format/command";
import { count, size } from "../format/units";
import { SnapshotChoice, useSnapshotNames } from "../subject/SnapshotChoice";
import { isRunning, type Subject } from "../subject/subject";
import { EquivalentCommand } from "../ui/CommandLine";
import { Bytes, Card } from "../ui/page";
import { useUrlState } from "../ui/state";
import { ErrorNote, Loaded } from "../ui/states";
import { Band } from "./Band";
import { BlockDetails } from "./BlockDetails";
import { IoCost } from "./IoCost";

const BUCKETS = 256;
const LAYERS = 32;
const ZOOM = 16;
const SMALLEST_BUCKET = 4096;

function layerName({ name, role }: Schemas["LayerBand"], disk: string): string {
  if (role === "active") return "Current state";
  return name?.replace(`${disk}@`, "") ?? "Deleted layer";
}

export function MapTab({ subject }: { subject: Subject }) {
  const { disk } = subject;
  const [params, change] = useUrlState();
  const [pointed, setPointed] = useState(0);
  const names = useSnapshotNames(subject).data ?? [];
  const snapshot = params.get("state") ?? "";
  const since = params.get("since") ?? "";
  const offset = Number(params.get("skip")) || 0;
  const range = {
    start: Number(params.get("start")) || 0,
    length: Number(params.get("length")) || undefined,
    buckets: BUCKETS,
  };
  const path = diskPath(disk);
  const source = snapshot ? `${disk}@${snapshot}` : disk;

  const map = useQuery({
    queryKey: ["map", source, range, offset],
    placeholderData: keepPreviousData,
    queryFn: () =>
      result(
        api.GET("/pools/{pool}/disks/{disk}/map", {
          params: {
            path,
            query: { ...range, snapshot: snapshot || undefined, limit: LAYERS, offset },
          },
        }),
      ),
  });
  const changes = useQuery({
    queryKey: ["changes", since, source, range],
    // Comparing the current state of a running VM would take a snapshot at each refresh.
    enabled: since !== "" && snapshot !== "",
    queryFn: () =>
      result(
        api.GET("/pools/{pool}/disks/{disk}/diff/map", {
          params: { path, query: { ...range, snapshot: since, to: source } },
        }),
      ),
  });

  const shown = map.data;
  const buckets = shown ? Math.ceil(shown.length / shown.bucketBytes) : 1;
  const cursor = Math.min(pointed, buckets - 1);
  const at = shown ? shown.start + cursor * shown.bucketBytes : 0;

  function zoomIn({ bucketBytes, start, length }: Schemas["LayerMap"]) {
    const part = Math.min(
      length,
      Math.max(BUCKETS * SMALLEST_BUCKET, (BUCKETS / ZOOM) * bucketBytes),
    );
    change({ start: `${Math.min(at, start + length - part)}`, length: `${part}` }, "push");
    setPointed(0);
  }

  const zoom = shown && (
    <>
      <Button
        variant="default"
        size="xs"
        disabled={shown.length === shown.size}
        onClick={() => change({ start: "", length: "" }, "push")}
      >
        Whole disk
      </Button>
      <Button
        variant="default"
        size="xs"
        disabled={shown.length <= BUCKETS * SMALLEST_BUCKET}
        onClick={() => zoomIn(shown)}
      >
        Zoom in at the marker
      </Button>
    </>
  );
  return (
    <>
      <div className="with-panel">
        <Card title="Which layer holds each range" actions={zoom}>
          <Stack className="padded">
            <Group align="flex-end">
              <SnapshotChoice
                label="State"
                none="Current state"
                names={names}
                value={snapshot}
                onChange={(state) => change({ state, skip: "", since: state && since })}
              />
              <SnapshotChoice
                label="Show changes since"
                none="Nothing"
                names={names}
                value={since}
                onChange={(name) => change({ since: name, state: snapshot || names[0] })}
              />
            </Group>
            {changes.error && <ErrorNote error={changes.error} />}
            <Loaded query={map}>
              {({ layers, bucketBytes, start, length, total }) => (
                <>
                  <div className="bands">
                    <span className="muted small">Layer, newest first</span>
                    <span className="axis muted small">
                      <span>{size(start)}</span>
                      <span>{size(start + length)}</span>
                    </span>
                    <span className="number muted small wide-only">Data</span>
                    <span className="number muted small wide-only">Index</span>
                    {changes.data && (
                      <>
                        <span className="label name">Changed</span>
                        <Band
                          label={`Changes since ${since}`}
                          series={[
                            [
                              "held",
                              changes.data.dataBytes.map(
                                (bytes, i) => bytes + (changes.data.zeroBytes[i] ?? 0),
                              ),
                            ],
                          ]}
                          bucketBytes={changes.data.bucketBytes}
                          cursor={cursor}
                          onPoint={setPointed}
                        />
                        <span className="number wide-only">
                          <Bytes
                            value={changes.data.totals.dataBytes + changes.data.totals.zeroBytes}
                          />
                        </span>
                        <span className="wide-only" />
                      </>
                    )}
                    {layers.map((layer) => (
                      <Fragment key={layer.id}>
                        <span className="label" title={layerName(layer, disk)}>
                          <bdi>{layerName(layer, disk)}</bdi>
                        </span>
                        <Band
                          label={`Ranges in ${layerName(layer, disk)}`}
                          series={[
                            ["other", layer.mappedBytes],
                            ["data", layer.visibleBytes],
                          ]}
                          bucketBytes={bucketBytes}
                          cursor={cursor}
                          onPoint={setPointed}
                        />
                        <span className="number wide-only">
                          <Bytes value={layer.space.dataBytes} />
                        </span>
                        <span className="number muted wide-only">
                          <Bytes value={layer.space.indexBytes} />
                        </span>
                      </Fragment>
                    ))}
                    <span className="muted small">Marker</span>
                    <Slider
                      size="xs"
                      my="xs"
                      thumbLabel="Position in the disk"
                      thumbSize={16}
                      label={null}
                      max={buckets - 1}
                      value={cursor}
                      onChange={setPointed}
                    />
                  </div>
                  <div className="spread muted small">
                    <Group gap="md">
                      <span>
                        <span className="swatch" data-fill="data" />
                        Read from this layer
                      </span>
                      <span>
                        <span className="swatch" data-fill="other" />
                        Hidden by a newer layer
                      </span>
                    </Group>
                    {total > LAYERS && (
                      <Group gap="xs">
                        {offset + 1} to {offset + layers.length} of {count(total, "layer")}
                        <Button
                          variant="default"
                          size="compact-xs"
                          disabled={offset === 0}
                          onClick={() => change({ skip: `${Math.max(0, offset - LAYERS)}` })}
                        >
                          Newer
                        </Button>
                        <Button
                          variant="default"
                          size="compact-xs"
                          disabled={offset + LAYERS >= total}
                          onClick={() => change({ skip: `${offset + LAYERS}` })}
                        >
                          Older
                        </Button>
                      </Group>
                    )}
                  </div>
                </>
              )}
            </Loaded>
            <EquivalentCommand
              text={
                changes.data
                  ? command("snapshot diff", `${disk}@${since}`, source)
                  : command(
                      "where",
                      isRunning(subject) && !snapshot && names[0] ? `${disk}@${names[0]}` : source,
                    )
              }
            />
          </Stack>
        </Card>
        {shown && !map.error && (
          <BlockDetails
            disk={disk}
            snapshot={snapshot}
            start={at}
            length={Math.min(shown.bucketBytes, shown.size - at)}
          />
        )}
      </div>
      <IoCost disk={disk} />
    </>
  );
}
