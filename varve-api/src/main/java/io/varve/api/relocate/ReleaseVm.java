// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import io.varve.api.HostPath;

@Doc("Gives a libvirt VM standalone qcow2 files and unregisters it. The VM may be running.")
public record ReleaseVm(
    @Doc("The name of the VM.") String vm,
    @Doc("Absolute path of the directory for the files, on the server.") @HostPath String to,
    @Doc("Only report what would be done.") boolean dryRun) {}
