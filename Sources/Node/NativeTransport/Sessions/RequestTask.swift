import CQL
import DataModel
import Environment
import NodeRuntime
import Query
import Storage

/// Starts the task of an admitted request, and counts it against the limits until it has ended.
struct RequestTask {
    let session: Session

    func start(_ queued: QueuedRequest, in lane: RequestLane) {
        let header: FrameHeader = queued.header
        let kind: RunningRequest.Kind =
            header.opcode == .prepare ? .prepare : header.opcode == .batch ? .batch : .statement
        let request: RunningRequest = session.statements.arrived(
            kind, from: session.connection?.remoteAddress, at: queued.arrivedNanoseconds - queued.spentNanoseconds)
        let deadline: Deadline = Deadline(session.limits.queueTimeout, session.time)
        request.recipient = (session, header.stream)
        request.isCharged = queued.isCharged
        if let forecast = queued.forecast {
            let permit: ReadPermit = ReadPermit(
                session.reads, session.reads.coordinators, forecast: forecast, shares: session.shares)
            request.permit = permit
            session.queues.runningReadCount += 1
            if lane == .largeRead { session.queues.largeReads.append(permit) }
            if permit.hasLowPriority { session.dispatcher.lowPriorityReads.append(permit) }
            if lane == .read {
                session.dispatcher.unstartedReads.small += 1
            } else {
                session.dispatcher.unstartedReads.large += 1
            }
        } else {
            session.queues.runningTaskCount += 1
            session.dispatcher.runningTaskCount += 1
            session.dispatcher.unstartedTaskCount += 1
        }
        session.inFlight.taskQueued()
        session.executor.host.background.run("request", on: session.executor.loop) { [session] in
            session.inFlight.taskStarted()
            switch lane {
            case .read: session.dispatcher.unstartedReads.small -= 1
            case .largeRead: session.dispatcher.unstartedReads.large -= 1
            default: session.dispatcher.unstartedTaskCount -= 1
            }
            session.dispatcher.wake()
            if request.permit != nil { await TaskFrames.reserve() }
            let answer: Session.Answer = await RequestRun(session, header, queued.body, isSampled: queued.isSampled)
                .answer(
                    request, beginningBy: deadline)
            session.admission.end(queued)
            // A cancelled request already has its response. Flush anyway, to resume a session that was waiting for the
            // request to finish.
            if request.recipient.take() == nil {
                session.scheduleFlush()
            } else {
                session.finish(header.stream, answer)
            }
            RequestTask(session: session).ended(request.permit)
        }
    }

    private func ended(_ permit: ReadPermit?) {
        if let permit {
            session.queues.runningReadCount -= 1
            permit.release()
        } else {
            session.queues.runningTaskCount -= 1
            session.dispatcher.runningTaskCount -= 1
        }
        session.dispatcher.wake()
    }
}
