// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import java.util.List;

@Doc("The files that were, or would be, moved into a pool.")
public record Adoption(
    @Doc("Registered VMs whose definitions are updated.") List<String> vms,
    @Doc("The pool.") String pool,
    @Doc("False for a dry run.") boolean done,
    @Doc("The files, backing files first.") List<AdoptedFile> files,
    @Doc("Further information.") List<String> notes) {}
