// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import java.util.List;

@Doc("The result of checking a disk.")
public record DiskCheck(
    @Doc("Its address.") String disk,
    @Doc("The worst result.") CheckVerdict verdict,
    @Doc("The result for each file; empty if the format has no index.") List<LayerCheck> layers,
    @Doc("Layers that another program has replaced or modified.") List<String> problems,
    @Doc("The disk's image format.") String format) {}
