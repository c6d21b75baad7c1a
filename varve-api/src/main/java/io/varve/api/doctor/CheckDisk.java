// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Checks the index and reference counts of every layer of a disk.")
public record CheckDisk(
    @Doc("The disk's pool.") @Nullable String pool, @Doc("Its name.") String disk) {}
