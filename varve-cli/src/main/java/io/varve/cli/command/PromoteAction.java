// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.clone.CloneOperations;
import io.varve.api.clone.PromotedClone;
import io.varve.engine.text.Count;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// Swaps a clone with the disk that it came from.
@Command(
    name = "promote",
    description = {
      "Makes a fast clone the owner of the snapshots that it is backed by. The original disk",
      "becomes a clone, and can then be deleted. No data is moved or changed, and both disks",
      "may be in use. To undo it, promote the other disk.",
    },
    footerHeading = "%nExample: test an upgrade in a clone, then keep it:%n",
    footer = {
      "  varve clone fast shop@before trial",
      "  varve clone promote trial",
      "  varve disk delete shop --with-snapshots && varve disk rename trial shop",
    })
final class PromoteAction extends Action {
  @Parameters(paramLabel = "CLONE")
  String disk = "";

  @Override
  void run(Session session) {
    PromotedClone done = session.call(CloneOperations.PROMOTE, DiskGroup.request(disk));
    List<String> taken = done.taken();
    session.answer(
        done,
        "disk %s: now owns %s of %s%s"
            .formatted(
                done.disk().address(),
                taken.isEmpty() ? "the backing layers" : Count.of(taken.size(), "snapshot"),
                done.from(),
                taken.isEmpty() ? "" : ": @" + String.join(", @", taken)),
        "  %s is a clone of it, and can be deleted".formatted(done.from()));
  }
}
