package kedge;

import java.io.IOException;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;

/** Reads the configs that a broker has applied. */
final class Configs {
    private Configs() {}

    static Map<String, String> describe(Node node, ConfigResource.Type type, String name) throws IOException {
        DescribeConfigsRequestData request = new DescribeConfigsRequestData();
        request.resources()
                .add(new DescribeConfigsRequestData.DescribeConfigsResource()
                        .setResourceType(type.id())
                        .setResourceName(name)
                        .setConfigurationKeys(null));
        DescribeConfigsResponse response =
                node.ask(new DescribeConfigsRequest(request, (short) 4), DescribeConfigsResponse.class);
        return response.data().results().get(0).configs().stream()
                .filter(config -> config.value() != null)
                .collect(Collectors.toMap(config -> config.name(), config -> config.value()));
    }
}
