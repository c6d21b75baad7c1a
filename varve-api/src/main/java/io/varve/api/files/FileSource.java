// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Where files were read from.")
public record FileSource(
    @Doc("The snapshot, as it was given; the newest backup has its name.") String snapshot,
    @Doc("The path in the guest.") String path,
    @Doc("The volume that was read.") GuestVolume volume,
    @Doc("All volumes that were found.") List<GuestVolume> volumes,
    @Doc("The state of the volume's journal.") JournalState journal,
    @Doc("What could not be read.") List<String> warnings,
    @Doc("The guest's root file system; absent if `path` is a path within `volume`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable GuestVolume root) {}
