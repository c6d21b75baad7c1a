// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import java.util.List;

@Doc("The result of an intake, or its plan.")
public record IntakeReport(
    @Doc("The VM.") String vm,
    @Doc("False for a dry run.") boolean done,
    @Doc("What other programs had done; empty if there was nothing to take in.")
        List<String> changes,
    @Doc("The new snapshots.") List<IntakeSnapshot> snapshots,
    @Doc("The parts of libvirt's snapshots that are not taken in.") List<String> losses,
    @Doc("Further effects, as sentences.") List<String> notes) {}
