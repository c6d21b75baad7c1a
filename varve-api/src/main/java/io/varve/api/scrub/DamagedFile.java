// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A file that does not match its checksums.")
public record DamagedFile(
    String file,
    String problem,
    @Doc("All that reads the damaged data.") List<Affected> affected,
    @Doc("It looks like a change by another program, and not like bit rot.") boolean modified,
    @Doc("The commands that repair or accept it.") @Nullable String cure) {
  @Doc("A snapshot, disk or VM state that is affected by damage.")
  public record Affected(
      String subject,
      @Doc("Empty if only metadata or checksums are damaged.") List<Range> ranges) {}

  @Doc("Bytes of a disk, as the guest addresses them.")
  public record Range(long offset, long length) {}
}
