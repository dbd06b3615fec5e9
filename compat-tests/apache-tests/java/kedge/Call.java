package kedge;

import static scala.jdk.javaapi.CollectionConverters.asScala;
import static scala.jdk.javaapi.OptionConverters.toScala;

import java.lang.reflect.Modifier;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.mockito.MockMakers;
import org.mockito.MockSettings;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;

/** A test's call of a method of Apache Kafka's server, or of one of its parts. */
record Call(Class<?> receiver, String method, Object[] arguments, Class<?> returnType) {
    /** Computes the return value of a call. */
    interface Handler {
        Object answer(Call call) throws Exception;
    }

    /** Creates an object of one of Kafka's types that passes every call to the handler. */
    static <T> T standIn(Class<T> type, Handler handler) {
        // The inline mock maker changes the class itself, which is slow. Only a final class needs it.
        String maker = Modifier.isFinal(type.getModifiers()) ? MockMakers.INLINE : MockMakers.SUBCLASS;
        MockSettings settings = Mockito.withSettings().stubOnly().mockMaker(maker);
        return Mockito.mock(type, settings.defaultAnswer(invocation -> dispatch(type, handler, invocation)));
    }

    private static Object dispatch(Class<?> type, Handler handler, InvocationOnMock invocation) throws Throwable {
        String method = invocation.getMethod().getName();
        if (method.equals("toString")) {
            return type.getSimpleName();
        }
        // Scala compiles the default value of a parameter to a method.
        if (method.contains("$default$")) {
            return invocation.callRealMethod();
        }
        Class<?> returnType = invocation.getMethod().getReturnType();
        return new Call(type, method, invocation.getArguments(), returnType).answeredBy(handler);
    }

    /** Handlers answer with Java's types. Where this release of Kafka has Scala's, this converts the answer. */
    Object answeredBy(Handler handler) throws Exception {
        Object answer = handler.answer(this);
        if (!returnType.getName().startsWith("scala.")) {
            return answer;
        }
        if (answer instanceof Optional<?> optional) {
            return toScala(optional);
        }
        if (answer instanceof Map<?, ?> map) {
            return asScala(map);
        }
        if (answer instanceof Set<?> set) {
            return returnType.isInstance(asScala(set)) ? asScala(set) : asScala(set).toSet();
        }
        return answer instanceof Collection<?> list ? asScala(list).toList() : answer;
    }

    /** A stand-in for this call's return value. */
    Object returning(Handler handler) {
        return standIn(returnType, handler);
    }

    /** A stand-in for this call's return value that has only one method. */
    Object returning(String onlyMethod, Handler handler) {
        return returning(only(onlyMethod, handler));
    }

    /** Limits a handler to one method. */
    static Handler only(String method, Handler handler) {
        return call -> {
            if (!call.method().equals(method)) {
                throw call.unsupported();
            }
            return handler.answer(call);
        };
    }

    @SuppressWarnings("unchecked")
    <T> T argument(int index) {
        return (T) arguments[index];
    }

    NeedsJvm unsupported() {
        return new NeedsJvm(receiver.getSimpleName() + "." + method);
    }
}
