// SPDX-License-Identifier: Apache-2.0
import type { ReactNode } from "react";
import { brief, LAYER_PATH } from "../format/message";

/** Content that is hidden until the user opens it, or until one of its fields is invalid. */
export function Details({ label, children }: { label: string; children: ReactNode }) {
  return (
    <details
      className="details"
      onInvalidCapture={(event) => {
        event.currentTarget.open = true;
      }}
    >
      <summary>{label}</summary>
      <div className="details-body">{children}</div>
    </details>
  );
}

/** Marks the commands in a text, and moves its layer paths into details. Other content is unchanged. */
export function Brief({ children }: { children: ReactNode }) {
  if (typeof children !== "string") return children;
  return (
    <>
      {brief(children).map((part, index) =>
        // biome-ignore lint/suspicious/noArrayIndexKey: the parts have no other identity
        index % 2 === 1 ? <code key={index}>{part}</code> : part,
      )}
      {LAYER_PATH.test(children) && <Details label="Details">{children}</Details>}
    </>
  );
}
