// SPDX-License-Identifier: Apache-2.0
import type { ReactNode } from "react";
import { brief } from "../format/message";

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

/** Moves the options and layer paths of a text into details. Other content is unchanged. */
export function Brief({ children }: { children: ReactNode }) {
  if (typeof children !== "string" || brief(children) === children) return children;
  return (
    <>
      {brief(children)}
      <Details label="Details">{children}</Details>
    </>
  );
}
