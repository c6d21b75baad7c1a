// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.api.system.FindingCode.RESTORE_INCOMPLETE;
import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.row;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import java.io.IOException;
import java.util.List;

/// The rows of [FindingTableIT] for what a restore has left different.
final class RestoreRows {
  static final List<FindingRow> ALL =
      List.of(
          row(
              FindingCode.DRILL_FAILED,
              "a guest that does not boot",
              bed -> {
                bed.protect("repo::store", "web");
                assertThat(
                        bed.cli
                            .run(
                                ("vm restore repo::store --all --drill --pool p --pattern login:"
                                        + " --timeout 1s --libvirt "
                                        + bed.daemon.uri())
                                    .split(" "))
                            .code())
                    .isEqualTo(1);
              },
              (bed, fix) ->
                  bed.cli.ok(
                      FindingBed.shell(
                              fix.command()
                                  .replaceFirst("varve", "printf '%s\n'")
                                  .replace("login:", "SeaBIOS")
                                  .replace("--timeout 1s", ""))
                          .lines()
                          .toArray(String[]::new)),
              RUN),
          row(RESTORE_INCOMPLETE, "no take-over", RestoreRows::restore, RUN, RUN));

  private RestoreRows() {}

  private static void restore(FindingBed bed) throws IOException {
    bed.protect("repo::store", "web");
    bed.ok("vm protect web --off");
    bed.ok("vm delete web --undefine --grace none --yes");
    bed.ok("vm restore repo::store --all --pool p --before 0s --yes --libvirt " + bed.daemon.uri());
  }
}
