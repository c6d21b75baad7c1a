// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Shuts a libvirt VM down, and waits until it is off.")
public record StopVm(
    @Doc("The VM.") String vm,
    @Doc("Cut its power, without asking the guest.") boolean force,
    @Doc("How long to wait for the guest, such as `90s`; 3 minutes by default.")
        @Nullable String timeout) {}
