// SPDX-License-Identifier: Apache-2.0

import { Button } from "@mantine/core";
import { useState } from "react";
import { Link } from "wouter";
import { diskUrl, vmUrl } from "../api/address";
import type { Schemas } from "../api/client";
import { repositoryUrl } from "../backup/repositoryDialogs";
import { findingTitle } from "../format/finding";
import { problemText } from "../format/message";
import { diskName, place, repositoryOf } from "../format/place";
import { Brief, Details } from "../ui/Details";
import { Card, Tag, type Tone } from "../ui/page";
import { FixButton } from "./FixButton";
import { FixText } from "./FixText";
import { worstFirst } from "./verdict";

type Item = Schemas["AttentionItem"];

const FIRST = 5;

/** Equal findings of several VMs are one item. */
const vmsOf = ({ affects }: Item) =>
  affects.filter((each) => each.startsWith("vm:")).map((each) => each.slice("vm:".length));

function subjectUrl({ subjectKind, subject }: Item): string {
  if (subjectKind === "vm") return vmUrl(subject);
  if (subjectKind === "disk") return diskUrl(subject);
  if (repositoryOf(subject)) return repositoryUrl(repositoryOf(subject) ?? "");
  if (subjectKind === "job") return "/activity";
  if (subjectKind === "pool") return "/settings/pools";
  if (subjectKind === "host" || subject === "cluster") return "/cluster";
  return subject === "hooks" ? "/settings/hooks" : "/protection";
}

/** The page on which a person resolves an item that has no automatic fix. */
function reviewUrl(item: Item): string {
  const isProtection = item.kind === "vm-problem" || item.kind === "schedule-failed";
  return subjectUrl(item) + (isProtection && item.subjectKind === "vm" ? "/protection" : "");
}

export function Attention({ items }: { items: Item[] }) {
  const [all, setAll] = useState(false);
  const toggle = items.length > FIRST && (
    <Button variant="subtle" size="xs" onClick={() => setAll(!all)}>
      {all ? "Show fewer" : `Show all ${items.length}`}
    </Button>
  );
  return (
    <Card title="Needs attention" actions={toggle}>
      <ul className="rows">
        {worstFirst(items)
          .slice(0, all ? undefined : FIRST)
          .map((item) => {
            const tone: Tone = item.urgent ? "bad" : "warn";
            return (
              <li key={`${item.kind} ${item.subject} ${item.message}`}>
                <div className="grow">
                  <Link className="name" href={subjectUrl(item)}>
                    {item.subjectKind === "job" ? "Background job" : place(diskName(item.subject))}
                  </Link>{" "}
                  <Tag tone={tone}>{findingTitle(item)}</Tag>
                  <div>
                    <Brief>{problemText(item.message)}</Brief>
                  </div>
                  {item.subjectKind === "vm" && vmsOf(item).length > 1 && (
                    <div className="small">VMs: {vmsOf(item).join(", ")}</div>
                  )}
                  <div className="muted small">
                    <FixText fix={item.fix} />
                  </div>
                  {item.alternatives.length > 0 && (
                    <Details label="Other fixes">
                      {item.alternatives.map((fix) => (
                        <div key={fix.description}>
                          <FixText fix={fix} /> <FixButton item={item} fix={fix} />
                        </div>
                      ))}
                    </Details>
                  )}
                </div>
                <FixButton item={item} fix={item.fix} fallback={reviewUrl(item)} />
              </li>
            );
          })}
      </ul>
    </Card>
  );
}
