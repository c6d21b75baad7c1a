// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Removes an export.")
public record DetachWord(
    @Doc("A pool, a pattern or a disk, as it was exported.") String word,
    @Doc("Revoke the attachment, on whichever host, and disconnect its clients.") boolean force,
    @AdminOnly @Doc("A registered VM or a libvirt domain whose definition is changed too.")
        @Nullable String vm,
    @Doc("Also change the devices of the running VM.") boolean live) {}
