// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Returns a fast clone to its template's snapshot. A running guest is restarted.")
public record ResetVm(
    @Doc("The clone.") String vm,
    @Doc("Another version to move it to, as `TEMPLATE@SNAPSHOT`.") @Nullable String to,
    @Doc("Devices whose disks stay as they are, also in later resets; `none` ends that.")
        @Nullable List<String> exclude,
    @Doc("Keep the current state permanently, as a snapshot with this name.")
        @Nullable String keepAs,
    @Doc("Drop the current state. By default it is kept for 24 hours if it has changes.")
        boolean discard,
    @Doc("Start the guest from the snapshot's memory, with its own identity.") boolean resume) {}
