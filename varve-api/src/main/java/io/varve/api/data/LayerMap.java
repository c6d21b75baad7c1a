// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import java.util.List;

@Doc("A range of a disk, layer by layer, summed over buckets of equal size.")
public record LayerMap(
    @Doc("The virtual size of the disk or snapshot.") long size,
    @Doc("The first byte of the range.") long start,
    @Doc("Its length.") long length,
    @Doc("The size of a bucket; the last one may be shorter.") long bucketBytes,
    @Doc("The layers, newest first.") List<LayerBand> layers,
    @Doc("The number of layers in the chain.") int total) {}
