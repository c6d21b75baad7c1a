// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("The I/O mode of a pool or disk. A change applies when a server next opens the disk.")
public record IoModeSetting(
    @Doc("The setting.") IoMode configured,
    @Doc("What it amounts to: buffered or direct.") IoMode effective) {}
