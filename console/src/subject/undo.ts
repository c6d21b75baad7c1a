// SPDX-License-Identifier: Apache-2.0
import { diskPath, snapshotPath, withId } from "../api/address";
import { api, result } from "../api/client";
import { count } from "../format/units";
import type { Notice } from "../ui/notices";

/** A snapshot of one disk. */
export type Part = { disk: string; name: string; id?: string };

export const address = ({ disk, name }: Part) => `${disk}@${name}`;

/** The address for a request. */
export const reference = (part: Part) => withId(address(part), part.id);

/** Applies a change to each part in turn. If one fails, the error says which were changed. */
export async function forEachPart(
  parts: Part[],
  change: (path: ReturnType<typeof snapshotPath>) => Promise<unknown>,
) {
  for (const [index, part] of parts.entries()) {
    await change(snapshotPath(part.disk, withId(part.name, part.id))).catch((error: Error) => {
      if (index > 0)
        error.message += ` (already done: ${parts.slice(0, index).map(address).join(", ")})`;
      throw error;
    });
  }
}

export async function undeleteSnapshots(parts: Part[]): Promise<Notice> {
  await forEachPart(parts, (path) =>
    result(
      api.POST("/pools/{pool}/disks/{disk}/snapshots/{snapshot}/undelete", {
        params: { path },
        body: {},
      }),
    ),
  );
  return { text: `Recovered ${count(new Set(parts.map((part) => part.name)).size, "snapshot")}.` };
}

export async function recoverVm(vm: string): Promise<Notice> {
  const { warnings } = await result(
    api.POST("/vms/{vm}/define", { params: { path: { vm } }, body: {} }),
  );
  return { text: `Recovered the VM ${vm}.`, warnings };
}

export async function undeleteDisk(disk: string): Promise<Notice> {
  const params = { path: diskPath(disk) };
  const { warnings } = await result(
    api.POST("/pools/{pool}/disks/{disk}/undelete", { params, body: {} }),
  );
  return { text: `Recovered the disk ${disk}.`, warnings };
}
