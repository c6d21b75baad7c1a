// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.annotation.Nulls;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A disk and its space.")
public record DiskDetails(
    @JsonUnwrapped Disk disk,
    @Doc("Its space; null if that is unknown or was not requested.") @Nullable Account account,
    @Doc("Present in a single disk that has more layers than its pool's limit.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String depthWarning,
    @Doc("Present in a single disk.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @JsonSetter(nulls = Nulls.SET)
        @Nullable List<DiskAttachment> attachments,
    @Doc("Present while a host of the cluster has it in use.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Owner owner,
    @Doc("Present in a single disk.") @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable ServeSettings settings) {}
