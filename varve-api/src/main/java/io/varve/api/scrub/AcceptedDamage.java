// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What got new checksums.")
public record AcceptedDamage(
    List<DamagedFile> accepted,
    @Doc("Damage to qcow2 metadata, which new checksums do not cure.") List<DamagedFile> remaining)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(!remaining.isEmpty(), "some damage cannot be accepted");
  }
}
