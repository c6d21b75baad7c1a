// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A call of a `ServingWriter` method.
///
/// | `order` | fields |
/// |---|---|
/// | `switch` | `layers` |
/// | `look-again` | `device` |
/// | `grow` | `device`, `size` |
/// | `settle` | |
/// | `keep` | `disks` |
/// | `revert` | `vm`, `disks`, `snapshot`, `keepAs`, `keepUntil` |
public record WriterRequest(
    String order,
    List<Layer> layers,
    @Nullable String device,
    List<String> disks,
    @Nullable String vm,
    @Nullable String snapshot,
    @Nullable String keepAs,
    @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Instant keepUntil,
    @Nullable Long size) {

  /// An empty overlay that a disk is to switch to.
  public record Layer(@Nullable String device, @Nullable String file, @Nullable UUID layer) {}
}
