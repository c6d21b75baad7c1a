// SPDX-License-Identifier: Apache-2.0
import { Stack } from "@mantine/core";
import { queryOptions } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { message } from "../format/message";
import { count, size } from "../format/units";
import { Bytes, Facts } from "../ui/page";

type Preview = Schemas["DeletionPreview"];

const MOST_LINES = 6;

/** The same preview as `varve snapshot delete --dry-run`. */
export const previewQuery = (snapshots: string[]) =>
  queryOptions({
    queryKey: ["delete-preview", snapshots],
    gcTime: 0,
    queryFn: () => result(api.POST("/snapshot-deletion-previews", { body: { snapshots } })),
  });

function describe({
  action,
  layers,
  into,
  movedBytes,
  freedBytes,
}: Schemas["DeletionStep"]): string {
  const what = layers.length > 2 ? count(layers.length, "layer") : layers.join(" and ");
  if (action === "keep" && into) {
    return `Free ${size(freedBytes)} of ${what} now, and merge the rest into ${into} later.`;
  }
  if (action === "keep") return `Keep the data of ${what}, which others still read.`;
  if (action === "remove") return `Remove ${what}: frees ${size(freedBytes)}.`;
  return `Merge ${what} into ${into}: copies ${size(movedBytes)}, frees ${size(freedBytes)}.`;
}

type Props = { previews: Preview[]; memoryBytes?: number; detailed?: boolean };

/** What a delete frees and moves. With `detailed`, or if it frees nothing, also its steps. */
export function DeletePreview({ previews, memoryBytes = 0, detailed }: Props) {
  const sum = (field: (preview: Preview) => number) =>
    previews.reduce((total, each) => total + field(each), 0);
  const freed = sum((each) => each.freedBytes) + memoryBytes;
  const moved = sum((each) => each.movedBytes);
  const later = sum((each) => each.freedLaterBytes);
  const inFile = sum((each) => each.freedInFileBytes);
  const steps = previews.flatMap((each) => each.steps.map(describe));
  const lines = [
    ...steps.slice(0, MOST_LINES),
    ...(steps.length > MOST_LINES ? [`${count(steps.length - MOST_LINES, "more step")}.`] : []),
    // The dialog has its own field for the grace period.
    ...previews.flatMap((each) =>
      each.notes.filter((note) => !note.includes("--grace")).map((note) => message(note)),
    ),
  ];
  return (
    <Stack gap="xs">
      <div className="note" data-tone="good">
        <strong>Deleting frees</strong>
        <div className="spread">
          <span className="figure" data-testid="freed">
            <Bytes value={freed} />
          </span>
        </div>
      </div>
      <Facts
        rows={[
          ["Of that, saved memory", memoryBytes > 0 && <Bytes key="memory" value={memoryBytes} />],
          ["Freed later, by a merge", later > 0 && <Bytes key="later" value={later} />],
          ["Data to rewrite", moved > 0 && <Bytes key="moved" value={moved} />],
          ["Freed inside the image", inFile > 0 && <Bytes key="inside" value={inFile} />],
        ]}
      />
      {(detailed || freed === 0) && lines.length > 0 && (
        <ul className="steps muted small">
          {[...new Set(lines)].map((line) => (
            <li key={line}>{line}</li>
          ))}
        </ul>
      )}
    </Stack>
  );
}
