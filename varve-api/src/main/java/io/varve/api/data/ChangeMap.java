// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import java.util.List;

@Doc("The changes between two states, summed over buckets of equal size.")
public record ChangeMap(
    @Doc("The first byte of the range.") long start,
    @Doc("Its length.") long length,
    @Doc("The size of a bucket; the last one may be shorter.") long bucketBytes,
    @Doc("For each bucket, the bytes that changed to data.") List<Long> dataBytes,
    @Doc("For each bucket, the bytes that changed to zeros.") List<Long> zeroBytes,
    @Doc("The changes in the whole disk.") ChangeTotals totals) {}
