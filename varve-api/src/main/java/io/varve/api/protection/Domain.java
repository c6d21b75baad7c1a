// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.UUID;

@Doc("A libvirt domain.")
public record Domain(
    @Doc("`NAME`, or `URI#NAME` for another libvirt than the system's.") String name,
    @Doc("Its UUID in libvirt.") UUID id) {}
