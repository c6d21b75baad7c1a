// SPDX-License-Identifier: Apache-2.0
import { Fragment } from "react";
import { Link } from "wouter";
import { vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { Note } from "../ui/states";

function Origin({ origin }: { origin: Schemas["CloneOrigin"] }) {
  const { template, snapshot, newest, expires } = origin;
  return (
    <div>
      A clone of {template ? <Link href={vmUrl(template)}>{template}</Link> : "a VM that is gone"}
      {snapshot && `@${snapshot}, which is ${newest ? "its newest version" : "outdated"}`}.
      {expires && ` It is stopped and deleted after ${new Date(expires).toLocaleString()}.`}
    </div>
  );
}

/** Where a VM comes from, and the clones of its snapshots. */
export function CloneFamily({ vm }: { vm: Schemas["VmDetails"] }) {
  const templates = vm.snapshotNotes.filter(({ clones }) => clones.length > 0);
  if (!vm.origin && templates.length === 0) return null;
  return (
    <Note tone="info" title="Clones">
      {vm.origin && <Origin origin={vm.origin} />}
      {templates.map(({ name, clones }) => (
        <div key={name}>
          Based on @{name}:
          {clones.map((clone, index) => (
            <Fragment key={clone}>
              {index === 0 ? " " : ", "}
              <Link href={vmUrl(clone)}>{clone}</Link>
            </Fragment>
          ))}
        </div>
      ))}
    </Note>
  );
}
