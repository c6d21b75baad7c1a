// SPDX-License-Identifier: Apache-2.0

import { useQuery } from "@tanstack/react-query";
import { api, result, type Schemas } from "../api/client";
import { message } from "../format/message";
import { place } from "../format/place";
import { interval } from "../format/policy";
import { ActionButton } from "../ui/ActionButton";
import { Brief } from "../ui/Details";
import { type ListRow, LongList, problemsFirst } from "../ui/LongList";
import { perform } from "../ui/notices";
import { Card, Tag, Time } from "../ui/page";
import { Empty, Loaded, Note } from "../ui/states";
import { BootTestDialog } from "./BootTestDialog";
import { verificationsQuery } from "./queries";

export function BootTestTag({ passed }: { passed: boolean }) {
  return <Tag tone={passed ? "good" : "bad"}>{passed ? "booted" : "did not boot"}</Tag>;
}

function subjectOf({ vm, pool, repository }: Schemas["VerificationSchedule"]) {
  if (repository) return `repo::${repository}/${vm}`;
  return pool ? `${pool}/${vm}` : vm;
}

function ScheduleRow({ schedule }: { schedule: Schemas["VerificationSchedule"] }) {
  const { vm, pool, repository, every, problem } = schedule;
  const subject = subjectOf(schedule);
  async function stop() {
    const query = repository ? { repository } : { pool: pool ?? undefined };
    const params = { path: { vm }, query };
    const { warnings } = await result(api.DELETE("/vms/{vm}/verification-schedule", { params }));
    return { text: `Ended the boot tests of ${place(subject)}.`, warnings };
  }
  return (
    <li>
      <div className="grow">
        <span className="name">{place(subject)}</span> <Tag>every {interval(every)}</Tag>
        {problem && <Note tone="bad">{message(problem)}</Note>}
      </div>
      <ActionButton needs="admin" onClick={() => perform(stop)}>
        End schedule
      </ActionButton>
    </li>
  );
}

/** The latest test of each VM in each pool, failures first. */
function latest(oldestFirst: Schemas["Verification"][]) {
  return [...new Map(oldestFirst.map((test) => [`${test.pool}/${test.vm}`, test]))].sort(
    ([, a], [, b]) => Number(a.passed) - Number(b.passed),
  );
}

/** The boot tests of one VM and its replicas, or of all. */
export function BootTests({ vm }: { vm?: string }) {
  const isShown = (each: { vm: string }) => !vm || each.vm === vm;
  const query = useQuery({
    ...verificationsQuery,
    select: (all) => ({
      verifications: all.verifications.filter(isShown),
      schedules: all.schedules.filter(isShown),
    }),
  });
  return (
    <Card
      title="Boot tests"
      actions={<ActionButton dialog={<BootTestDialog vm={vm} />}>Test boot</ActionButton>}
    >
      <Loaded query={query}>
        {({ verifications, schedules }) =>
          verifications.length + schedules.length === 0 ? (
            <Empty title="No snapshot has been tested">
              A boot test proves that a snapshot or a replica starts.
            </Empty>
          ) : (
            <LongList
              noun="boot tests"
              rows={[
                ...latest(verifications).map(
                  ([name, test]): ListRow => [
                    name,
                    <li key={name}>
                      <div className="grow">
                        <span className="name">
                          {place(name)}@{test.snapshot}
                        </span>{" "}
                        <BootTestTag passed={test.passed} />
                        <div className="muted small">
                          <Time value={test.time} /> · <Brief>{message(test.detail)}</Brief>
                        </div>
                      </div>
                    </li>,
                  ],
                ),
                ...problemsFirst(schedules).map(
                  (each): ListRow => [
                    subjectOf(each),
                    <ScheduleRow key={`schedule ${subjectOf(each)}`} schedule={each} />,
                  ],
                ),
              ]}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
