// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("An image outside the pools that a disk is written back to.")
public record OriginalImage(
    @Doc("Such as `vda`.") String device,
    @Doc("The file or block device.") String path,
    @Doc("`raw` or `qcow2`.") String format,
    ImageAction action) {}
