// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("One step of a probe of the file system between two hosts.")
public record ProbeStore(
    @Doc("The pool's id.") String id,
    @Doc("The probe's id.") String probe,
    @Doc("False to observe, true to check and change.") boolean change) {}
