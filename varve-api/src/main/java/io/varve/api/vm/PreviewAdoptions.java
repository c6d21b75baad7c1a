// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Shows what `adopt` does before a snapshot or a clone of these VMs.")
public record PreviewAdoptions(
    @Doc("Names of VMs, or of libvirt domains as `NAME` or `URI#NAME`.") List<String> vms,
    @Doc("The devices that the snapshot excludes.") @Nullable List<String> exclude) {}
