# Reports what a Vagrantfile would do to the host instead of doing it. This covers the ordinary ways to run a command or
# to write a file. It is not a sandbox: the file runs with the user's rights.
module Recorder
  module Host
    MAX_OUTPUT_BYTES = 1 << 20
    MAX_MEMORY_BYTES = 2 << 30
    CPU_COUNT_QUERY = /\bnproc\b|_NPROCESSORS_|hw\.(ncpu|logicalcpu|physicalcpu)|processor.*cpuinfo|cpuinfo.*processor/.freeze
    UNAME_QUERY = %r{\A(?:/usr)?(?:/bin/)?(arch|uname(?: -[ms])?)(?: 2>\S+)?\z}.freeze

    @effects = Set.new
    @variables = {}
    @assigned = Set.new(['HOME'])
    @output = ''.b

    class << self
      def intercept
        limit_memory
        ENV.replace(Recorder.request['env'])
        watch_environment
        collect_output
        intercept_commands
        intercept_writes
        intercept_copies
        intercept_opens
        intercept_reads
        intercept_loads
      end

      def report(kind, subject)
        @effects << { kind: kind, subject: subject.to_s, at: Recorder.location }
      end

      def effects
        (@effects + Overlay.effects).to_a
      end

      def variables
        @variables.map { |name, at| { name: name, at: at } }
      end

      def last_output
        @output.lines.map(&:strip).reject(&:empty?).last(2).join(' ')
      end

      private

      # Replaces a method of a class or an object. The block receives the arguments, a proc that calls the original, the
      # method's name, its block and its receiver.
      def replace(owner, names, &handler)
        owner.prepend(Module.new do
          names.each do |name|
            define_method(name) do |*args, &block|
              handler.call(args, ->(with = args) { super(*with, &block) }, name, block, self)
            end
            ruby2_keywords(name) if respond_to?(:ruby2_keywords, true)
            private(name) if owner == Object
          end
        end)
      end

      def replace_kernel(names, &handler)
        [Object, Kernel.singleton_class].each { |owner| replace(owner, names, &handler) }
      end

      def limit_memory
        Process.setrlimit(:DATA, MAX_MEMORY_BYTES)
      rescue SystemCallError
        nil # The limit is already lower, or the system does not support it.
      end

      def watch_environment
        replace(ENV.singleton_class, %i[[] fetch key? has_key? include? member? values_at slice]) do |args, original, name|
          asker = caller_locations.find { |frame| File.dirname(frame.path.to_s) != __dir__ }
          names = %i[values_at slice].include?(name) ? args : args.first(1)
          names.each { |each| @variables[each] ||= Recorder.location unless @assigned.include?(each) } if Recorder.user_file?(asker&.path)
          original.call
        end
        replace(ENV.singleton_class, %i[[]= store]) { |args, original| original.call.tap { @assigned << args.first } }
      end

      def collect_output
        [STDOUT, STDERR].each do |stream|
          replace(stream.singleton_class, %i[write syswrite]) do |args|
            @output << args.map { |each| each.to_s.b }.join
            raise Refusal, 'the file has printed more than 1 MiB' if @output.bytesize > MAX_OUTPUT_BYTES

            0
          end
        end
      end

      def intercept_commands
        run = Kernel.method(:system)
        # Files check `$?`, which only a real process can set.
        @succeed = -> { run.call('/bin/sh', '-c', ':') }
        replace_kernel(%i[system exec spawn fork]) { |args| skip_command(args) }
        replace(Process.singleton_class, %i[exec spawn fork daemon kill]) { |args| skip_command(args) }
        replace_kernel(%i[`]) { |args| output_of(args) }
        replace(IO.singleton_class, %i[popen]) { |args, _, _, block| stream(output_of(args.first(1)), block) }
        replace(Open3.singleton_class, %i[capture2 capture2e capture3]) do |args, _, name|
          [output_of(args), *(name == :capture3 ? [''] : []), $?]
        end
      end

      def skip_command(args)
        report('command', command_text(args))
        @succeed.call
      end

      def output_of(args)
        text = command_text(args)
        answer = known_answer(text.strip)
        report(answer ? 'answered_query' : 'query', text)
        @succeed.call
        answer ? "#{answer}\n" : +''
      end

      # The number of CPUs, the architecture and the name of the kernel are known without the command.
      def known_answer(command)
        return Etc.nprocessors if command.match?(CPU_COUNT_QUERY)

        case command[UNAME_QUERY, 1]
        when 'arch', 'uname -m' then Etc.uname[:machine]
        when 'uname', 'uname -s' then Etc.uname[:sysname]
        end
      end

      def command_text(args)
        args.flatten.reject { |each| each.is_a?(Hash) }.join(' ')
      end

      def stream(text, block)
        block ? block.call(StringIO.new(text)) : StringIO.new(text)
      end
    end
  end
end
